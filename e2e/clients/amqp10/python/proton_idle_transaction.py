"""qpid-proton, unchanged: takes a message and sends another in a transaction, idles for longer than the broker allows, and commits."""
import json
import os

from proton import Message
from proton.handlers import TransactionalClientHandler
from proton.reactor import Container

URL = "amqp://guest:guest@%s:%s" % (os.environ["AMQP_HOST"], os.environ["AMQP_PORT"])


class Idler(TransactionalClientHandler):
    def __init__(self):
        super().__init__(prefetch=0)
        self.log = []

    def on_start(self, event):
        self.connection = event.container.connect(URL, allowed_mechs="PLAIN", allow_insecure_mechs=True)
        self.receiver = event.container.create_receiver(self.connection, "from")
        self.sender = event.container.create_sender(self.connection, "to")
        event.container.declare_transaction(self.connection, handler=self)

    def on_transaction_declared(self, event):
        self.transaction = event.transaction
        self.receiver.flow(1)

    def on_message(self, event):
        self.log.append(bytes(event.message.body).decode())
        self.transaction.send(self.sender, Message(body=b"moved", inferred=True))
        self.transaction.accept(event.delivery)
        event.container.schedule(float(os.environ["AMQP_IDLE"]), self)

    def on_timer_task(self, event):
        self.transaction.commit()

    def on_transaction_committed(self, event):
        self.log.append("committed")
        self.connection.close()

    def on_transaction_commit_failed(self, event):
        self.log.append("failed")
        self.connection.close()


idler = Idler()
Container(idler).run()
ok = idler.log == ["0", "failed"]
print(json.dumps({"check": "the commit fails", "ok": ok, "detail": str(idler.log)}), flush=True)
