"""writer.py URI THREADS FIRST_STATEMENT PAUSE_MS: commits through psycopg 3 until standard input ends. DriverWriters.cs has the output."""
import itertools
import os
import sys
import threading
import time

import psycopg

INSERT = "INSERT INTO driver_writes VALUES ('Libpq', %s, %s) RETURNING inet_server_addr() || ':' || inet_server_port()"


def say(line):
    os.write(1, (line.replace("\n", " ") + "\n").encode())


def connect(uri):
    if tuple(map(int, psycopg.__version__.split(".")[:3])) >= (3, 1, 13):
        return psycopg.connect(uri, prepare_threshold=None)

    # Older versions never get past a silent host: the workaround of docs/how-to/applications.md.
    info = psycopg.conninfo.conninfo_to_dict(uri)
    for host, port in zip(info["host"].split(","), info["port"].split(",")):
        try:
            return psycopg.connect(uri, host=host, port=port, prepare_threshold=None)
        except psycopg.OperationalError as error:
            last = error
    raise last


def write(writer):
    connection = None
    for number in itertools.count(1):
        try:
            connection = connection or connect(sys.argv[1])
            if number == 1:
                connection.execute(sys.argv[3])
            server = connection.execute(INSERT, (writer, number)).fetchone()[0]
            connection.commit()
            say(f"ok {writer} {number} {server}")
        except psycopg.Error as error:
            say(f"error {error.sqlstate} {error}")
            if connection:
                connection.close()
            connection = None
            time.sleep(0.05)
        else:
            time.sleep(int(sys.argv[4]) / 1000)


for index in range(int(sys.argv[2])):
    threading.Thread(target=write, args=(index,), daemon=True).start()
sys.stdin.read()
os._exit(0)
