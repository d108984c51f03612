"""qpid-proton, unchanged: what its users do, on queues that AMQP 0-9-1 declared."""
import json
import os
import sys

from proton import Delivery, Message, symbol
from proton.reactor import AtMostOnce, Copy
from proton.utils import BlockingConnection, LinkDetached, SyncRequestResponse

URL = "amqp://guest:guest@%s:%s" % (os.environ["AMQP_HOST"], os.environ["AMQP_PORT"])
QUEUE = os.environ["AMQP_QUEUE"]


def same(name, seen, expected):
    ok = seen == expected
    print(json.dumps({"check": name, "ok": ok, "detail": "" if ok else f"{seen!r} is not {expected!r}"[:500]}), flush=True)


connection = BlockingConnection(URL, allowed_mechs="PLAIN", allow_insecure_mechs=True, timeout=90)
sender = connection.create_sender(QUEUE)
receiver = connection.create_receiver("/queues/" + QUEUE, credit=10)

# In order, of one frame and of many.
bodies = [b"%d " % n + b"x" * (n * n * 90) for n in range(50)]
for body in bodies:
    sender.send(Message(body=body, inferred=True))
seen = []
for _ in bodies:
    seen.append(bytes(receiver.receive().body))
    receiver.accept()
same("messages in order", [len(body) for body in seen], [len(body) for body in bodies])
same("their octets", seen == bodies, True)

# All types come back as they were.
message = Message(body={"list": [1, True, None], symbol("s"): 2.5}, id=7, subject="s", user_id=b"guest", ttl=60)
message.properties = {"a": "text", "b": 5}
sender.send(message)
got = receiver.receive()
same("a map", got.body, message.body)
same("properties", (got.id, got.subject, got.properties), (7, "s", {"a": "text", "b": 5}))
same("first delivery", (got.delivery_count, got.first_acquirer), (0, True))
receiver.accept()

# Released messages come again, and only failures are counted.
sender.send(Message(body="again"))
receiver.receive()
receiver.release(delivered=False)
same("after a release", receiver.receive().delivery_count, 0)
receiver.release(delivered=True)  # modified, without delivery-failed
got = receiver.receive()
same("after a modification", (got.body, got.delivery_count, got.first_acquirer), ("again", 0, False))
receiver.reject()

# Settled by being sent, both ways.
connection.create_sender(QUEUE, name="once", options=AtMostOnce()).send(Message(body="settled"))
same("sent settled", receiver.receive().body, "settled")
receiver.accept()
receiver.close()
once = connection.create_receiver(QUEUE, credit=1, name="once", options=AtMostOnce())
sender.send(Message(body="settled"))
same("received settled", once.receive().body, "settled")
once.close()

# A browser sees a message and leaves it there.
sender.send(Message(body="last"))
browser = connection.create_receiver(QUEUE, credit=1, name="browser", options=Copy())
same("browsed", browser.receive().body, "last")
browser.close()

# Drain: what is there, then the credit back.
drained = connection.create_receiver(QUEUE, credit=0, name="drained")
drained.link.drain(20)
connection.wait(lambda: not drained.link.draining(), msg="drain")
same("drained", (drained.link.credit, drained.receive().body), (0, "last"))
drained.accept()
drained.close()

# Request and response over a dynamic node.
replies = connection.create_receiver(None, dynamic=True, credit=1)
anonymous = connection.create_sender(None)
anonymous.send(Message(address=replies.link.remote_source.address, body="reply"))
same("a reply", replies.receive().body, "reply")
replies.accept()

try:
    connection.create_receiver("missing")
    same("refused", "attached", "refused")
except LinkDetached as refusal:
    same("refused", refusal.condition, "amqp:not-found")
same("the connection goes on", sender.send(Message(body="end")).remote_state, Delivery.ACCEPTED)
connection.close()
