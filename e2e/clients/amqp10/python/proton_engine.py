"""qpid-proton as the client of another engine: a server with one queue in memory.

The arguments are its port and the seconds that any one wait may take.
"""
import json
import sys

from proton import Delivery, Message
from proton.reactor import AtLeastOnce, AtMostOnce, Container
from proton.utils import BlockingConnection, LinkDetached

URL = "amqp://user:pass@127.0.0.1:%s" % sys.argv[1]
LOGIN = {"allowed_mechs": "PLAIN", "allow_insecure_mechs": True, "timeout": int(sys.argv[2])}


def same(name, seen, expected):
    ok = seen == expected
    print(json.dumps({"check": name, "ok": ok, "detail": "" if ok else f"{seen!r} is not {expected!r}"[:500]}), flush=True)


connection = BlockingConnection(URL, **LOGIN)

# Messages of one frame and of many, settled one by one and in ranges.
sender = connection.create_sender("q")
bodies = [b"%d " % n + b"x" * (n * n * 60) for n in range(60)]
for body in bodies:
    sender.send(Message(body=body, inferred=True))
receiver = connection.create_receiver("q", credit=7)
seen = []
for _ in bodies:
    seen.append(bytes(receiver.receive().body))
    receiver.accept()
same("messages in order", [len(body) for body in seen], [len(body) for body in bodies])
same("their octets", seen == bodies, True)

# Two connections of one container-id with a receiver of one queue each: proton gives both links one name.
container = Container()
container.container_id = connection.container.container_id
other = BlockingConnection(URL, container=container, **LOGIN)
twin = other.create_receiver("q", credit=1)
same("one name", twin.link.name, receiver.link.name)
sender.send(Message(body="still there"))
same("the first receiver", receiver.receive().body, "still there")
receiver.accept()
twin.close()
other.close()

# Released messages come again.
sender.send(Message(body="again"))
same("first", receiver.receive().body, "again")
receiver.release(delivered=False)
same("after its release", receiver.receive().body, "again")
receiver.accept()

# Without settlement.
once = connection.create_sender("q", name="once", options=AtMostOnce())
once.send(Message(body="settled"))
same("settled by being sent", receiver.receive().body, "settled")
receiver.accept()
receiver.close()
once = connection.create_receiver("q", credit=1, name="once", options=AtMostOnce())
sender.send(Message(body="settled"))
same("received settled", once.receive().body, "settled")
once.close()

# Drain.
drained = connection.create_receiver("q", credit=0, name="drained", options=AtLeastOnce())
drained.link.drain(20)
connection.wait(lambda: not drained.link.draining(), msg="drain")
same("drained", (drained.link.credit, drained.link.drained()), (0, 20))

# A refusal, after which the connection goes on.
try:
    connection.create_receiver("missing")
    same("refused", "attached", "refused")
except LinkDetached as refusal:
    same("refused", refusal.condition, "amqp:not-found")
same("accepted", sender.send(Message(body="last")).remote_state, Delivery.ACCEPTED)
connection.close()
