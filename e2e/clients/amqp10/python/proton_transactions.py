"""qpid-proton, unchanged: moves messages from a queue to another, each in a transaction; the first attempt is rolled back."""
import json
import os

from proton import Message
from proton.handlers import TransactionalClientHandler
from proton.reactor import Container

URL = "amqp://guest:guest@%s:%s" % (os.environ["AMQP_HOST"], os.environ["AMQP_PORT"])


def same(name, seen, expected):
    ok = seen == expected
    print(json.dumps({"check": name, "ok": ok, "detail": "" if ok else f"{seen!r} is not {expected!r}"[:500]}), flush=True)


class Mover(TransactionalClientHandler):
    def __init__(self):
        super().__init__(prefetch=0)
        self.log = []
        self.transaction = None
        self.aborts = 1

    def on_start(self, event):
        self.container = event.container
        self.connection = event.container.connect(URL, allowed_mechs="PLAIN", allow_insecure_mechs=True)
        self.receiver = self.container.create_receiver(self.connection, os.environ["AMQP_FROM"])
        self.sender = self.container.create_sender(self.connection, os.environ["AMQP_TO"])
        self.container.declare_transaction(self.connection, handler=self, settle_before_discharge=True)

    def on_transaction_declared(self, event):
        self.transaction = event.transaction
        self.receiver.flow(1)

    def on_message(self, event):
        text = bytes(event.message.body).decode()
        self.log.append(text)
        self.transaction.send(self.sender, Message(body=(text + " moved").encode(), inferred=True))
        self.transaction.accept(event.delivery)
        if self.aborts > 0:
            self.aborts -= 1
            self.transaction.abort()
        else:
            self.transaction.commit()

    def on_transaction_aborted(self, event):
        self.log.append("aborted")
        self.container.declare_transaction(self.connection, handler=self, settle_before_discharge=True)

    def on_transaction_committed(self, event):
        self.log.append("committed")
        if self.log.count("committed") == 3:
            self.connection.close()
        else:
            self.container.declare_transaction(self.connection, handler=self, settle_before_discharge=True)

    def on_transaction_commit_failed(self, event):
        self.log.append("failed")
        self.connection.close()


mover = Mover()
Container(mover).run()
same("the first is rolled back", mover.log[:3], ["0", "aborted", "0"])
same("then all are committed", mover.log.count("committed"), 3)
same("in order", [text for text in mover.log if text.isdigit()], ["0", "0", "1", "2"])
