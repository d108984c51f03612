"""A Celery application without publisher confirms. As a program, it sends numbered tasks until its input ends."""

import os
import select
import ssl
import sys

from celery import Celery

app = Celery(broker=os.environ["BROKER_URL"])
app.conf.broker_use_ssl = {"ca_certs": os.environ["BROKER_CA"], "cert_reqs": ssl.CERT_REQUIRED}
app.conf.worker_redirect_stdouts = False
# A retry would hide a closed connection.
app.conf.task_publish_retry = False


@app.task(name="record")
def record(number: int) -> None:
    print(number, flush=True)


def main() -> None:
    number = 0
    while not select.select([sys.stdin], [], [], 0.02)[0]:
        record.delay(number)
        print(number, flush=True)
        number += 1
    app.pool.force_close_all()


if __name__ == "__main__":
    main()
