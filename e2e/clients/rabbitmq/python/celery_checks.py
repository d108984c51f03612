"""Celery on a quorum queue, where it delays tasks in the broker. This file is both the worker's module and the caller."""
import os
import subprocess
import sys
import time

from celery import Celery
from checks import URL, check, run

# Not rpc://: in Celery 5.6 it takes each idle second for a lost connection and reconnects, which deletes its auto-delete reply queue.
# A result that arrives at that moment is lost, on RabbitMQ too.
app = Celery("shop", broker=URL, backend=f"file://{os.environ['RESULTS_FOLDER']}")
app.conf.task_default_queue_type = "quorum"
app.conf.task_default_exchange_type = "topic"
app.conf.broker_transport_options = {"confirm_publish": True}


@app.task(name="now", bind=True)
def now(self):
    return time.time(), self.request.delivery_info["exchange"]


@check
def runs_a_countdown_task():
    command = [sys.executable, "-m", "celery", "-A", "celery_checks", "worker", "--concurrency=1"]
    with subprocess.Popen(command, cwd=os.path.dirname(__file__), stdout=sys.stderr) as worker:
        try:
            now.delay().get(timeout=100)
            sent = time.time()
            ran, exchange = now.apply_async(countdown=3).get(timeout=100)
            assert ran - sent >= 3, ran - sent
            assert exchange == "celery_delayed_delivery", exchange
        finally:
            worker.terminate()


if __name__ == "__main__":
    run()
