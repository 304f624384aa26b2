"""The database, the queue and the uploads, for the web application and the worker."""
import os
import uuid
from pathlib import Path

import psycopg2
import redis

UPLOADS = Path("/uploads")
queue = redis.Redis.from_url(os.environ["REDIS_URL"], decode_responses=True)
_connection = None


def query(statement, *values):
    """Runs a statement that is safe to repeat, and returns its rows."""
    try:
        return _execute(statement, values)
    except psycopg2.OperationalError:
        # The database may have restarted since the last statement.
        return _execute(statement, values)


def _execute(statement, values):
    global _connection
    if _connection is None or _connection.closed:
        _connection = psycopg2.connect(os.environ["DATABASE_URL"], connect_timeout=5, tcp_user_timeout=10_000)
        _connection.autocommit = True
    with _connection.cursor() as cursor:
        cursor.execute(statement, values)
        return cursor.fetchall() if cursor.description else []


def save(name, content):
    unfinished = UPLOADS / f".{uuid.uuid4()}"
    with unfinished.open("wb") as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    unfinished.rename(UPLOADS / name)
