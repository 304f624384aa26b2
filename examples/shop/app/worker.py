"""Writes a receipt for each order. An order leaves the queue only when it has one."""
import signal
import sys

from storage import queue, save

signal.signal(signal.SIGTERM, lambda *_: sys.exit())

while True:
    order = queue.brpoplpush("orders", "orders", timeout=5)
    if order is not None:
        save(f"{order}.receipt", f"Thank you for order {order}.\n".encode())
        queue.lrem("orders", 0, order)
