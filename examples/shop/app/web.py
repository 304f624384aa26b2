"""A shop for prints. An order is a row, an uploaded picture, and a receipt that the worker writes."""
import json
import re
from pathlib import Path

from storage import UPLOADS, query, queue, save

VERSION = Path("VERSION").read_text().strip()
NOT_FOUND = "404 Not Found", b"not found\n"


def application(environ, start_response):
    status, body = respond(environ)
    start_response(status, [("Content-Length", str(len(body))), ("X-Version", VERSION)])
    return [body]


def respond(environ):
    path = environ["PATH_INFO"]
    if path == "/":
        return "200 OK", f"shop {VERSION}\n".encode()
    if path == "/orders":
        return list_orders()
    match = re.fullmatch(r"/orders/([\w-]{1,64})", path)
    if match is None:
        return NOT_FOUND
    if environ["REQUEST_METHOD"] == "POST":
        return place_order(match[1], environ["wsgi.input"].read())
    return read_picture(match[1])


def place_order(order, picture):
    save(order, picture)
    query("insert into orders (id) values (%s) on conflict do nothing", order)
    queue.lpush("orders", order)
    return "201 Created", b"ordered\n"


def read_picture(order):
    picture = UPLOADS / order
    if not query("select id from orders where id = %s", order) or not picture.exists():
        return NOT_FOUND
    return "200 OK", picture.read_bytes()


def list_orders():
    rows = query("select id from orders")
    files = {file.name for file in UPLOADS.iterdir()}
    orders = [{"id": order, "picture": order in files, "receipt": f"{order}.receipt" in files} for (order,) in rows]
    return "200 OK", json.dumps(orders).encode()
