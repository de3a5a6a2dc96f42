#!/usr/bin/env python3
"""The garbage collection hook for Python.

Install it as an executable in /etc/stardust/gc.d, add that directory to PYTHONPATH, and `import stardust_gc` in the
application.

In the application, it listens on a socket and collects garbage for each connection. As a hook, it connects to all
these sockets. A signal would be simpler, but would kill a process that has not imported this module.
"""
import contextlib
import ctypes
import gc
import os
import socket
import threading

PREFIX = ".stardust-gc-python-"


def serve(server):
    # glibc keeps freed memory until it is trimmed. musl has no such function.
    trim = getattr(ctypes.CDLL(None), "malloc_trim", None)
    while True:
        with server.accept()[0]:
            gc.collect()
            if trim:
                trim(0)


def listen():
    global listener
    path = f"/tmp/{PREFIX}{os.getpid()}"
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(path)
    listener.listen()
    threading.Thread(target=serve, args=(listener,), name="stardust-gc", daemon=True).start()


def listen_in_child():
    listener.close()
    listen()


def collect_all():
    connections = []
    for path in (f"/tmp/{name}" for name in os.listdir("/tmp") if name.startswith(PREFIX)):
        connection = socket.socket(socket.AF_UNIX)
        try:
            connection.connect(path)
            connections.append(connection)
        except ConnectionRefusedError:  # The process has exited.
            os.unlink(path)
    for connection in connections:
        connection.recv(1)


if __name__ == "__main__":
    collect_all()
else:
    listen()
    os.register_at_fork(after_in_child=listen_in_child)
