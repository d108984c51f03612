"""Two qpid-proton engines, a client and a server, whose frames another codec carries from one to the other.

Each turn's octets leave as a line {"from": ..., "octets": ...} and come back as a line of hexadecimal. The checks are that
each engine sees what the other one said: every performative, SASL included, and every section of a message.
"""
import json
import sys
import uuid

from proton import (
    UNDESCRIBED, Array, Collector, Condition, Connection, Data, Delivery, Endpoint, Message, Terminus, Transport,
    byte, decimal64, float32, int32, short, symbol, timestamp, ubyte, uint, ulong, ushort,
)


def say(line):
    print(json.dumps(line), flush=True)


class Peer:
    def __init__(self, name, mode):
        self.name = name
        self.transport = Transport(mode)
        self.transport.sasl().allowed_mechs("ANONYMOUS")
        self.connection = Connection()
        self.connection.collect(Collector())
        self.transport.bind(self.connection)
        self.transport.max_frame_size = 4096


client, server = Peer("client", Transport.CLIENT), Peer("server", Transport.SERVER)


def exchange():
    """Carries octets both ways until neither engine has any."""
    moved = True
    while moved:
        moved = False
        for source, sink in ((client, server), (server, client)):
            while (pending := source.transport.pending()) > 0:
                octets = source.transport.peek(pending)
                source.transport.pop(len(octets))
                say({"from": source.name, "octets": octets.hex()})
                carried = bytes.fromhex(sys.stdin.readline())
                while carried:
                    room = sink.transport.capacity()
                    sink.transport.push(carried[:room])
                    carried = carried[room:]
                moved = True


def same(name, seen, expected):
    say({"check": name, "ok": seen == expected, "detail": "" if seen == expected else f"{seen!r} is not {expected!r}"})


def described(terminus):
    """Everything that a source or target says."""
    parts = (terminus.properties, terminus.capabilities, terminus.outcomes, terminus.filter)
    return (
        terminus.type, terminus.address, terminus.durability, terminus.expiry_policy, terminus.timeout, terminus.dynamic,
        terminus.distribution_mode, [part.format() for part in parts],
    )


def fill(data, value):
    data.clear()
    data.put_object(value)


# open and begin
properties = {symbol("product"): "relay", symbol("numbers"): [ubyte(1), int32(-70000), ulong(2**63)], symbol("none"): None}
client.connection.container = "client ü"
client.connection.hostname = "example.org"
client.connection.properties = properties
client.connection.offered_capabilities = Array(UNDESCRIBED, Data.SYMBOL, symbol("one"), symbol("two"))
client.connection.desired_capabilities = Array(UNDESCRIBED, Data.SYMBOL, symbol("three"))
client.transport.idle_timeout = 60
client.connection.open()
session = client.connection.session()
session.open()
exchange()
seen = server.connection
same("open: container", seen.remote_container, "client ü")
same("open: hostname", seen.remote_hostname, "example.org")
same("open: properties", seen.remote_properties, properties)
same("open: offered", list(seen.remote_offered_capabilities), [symbol("one"), symbol("two")])
same("open: desired", list(seen.remote_desired_capabilities), [symbol("three")])
same("open: idle-time-out", server.transport.remote_idle_timeout, client.transport.idle_timeout / 2)
same("open: max-frame-size", server.transport.remote_max_frame_size, 4000)
server.connection.container = "server"
server.connection.open()
server.connection.session_head(Endpoint.REMOTE_ACTIVE).open()
exchange()
same("open: answered", (client.connection.remote_container, session.state & Endpoint.REMOTE_ACTIVE != 0), ("server", True))

# attach, with all that a terminus may say
sender = session.sender("link-1")
sender.snd_settle_mode, sender.rcv_settle_mode = sender.SND_UNSETTLED, sender.RCV_SECOND
sender.max_message_size = 2**40
sender.source.address = "from"
sender.source.durability = Terminus.DELIVERIES
sender.source.expiry_policy = Terminus.EXPIRE_NEVER
sender.source.timeout = 300
sender.source.distribution_mode = Terminus.DIST_MODE_COPY
fill(sender.source.capabilities, Array(UNDESCRIBED, Data.SYMBOL, symbol("queue")))
fill(sender.source.outcomes, Array(UNDESCRIBED, Data.SYMBOL, symbol("amqp:accepted:list")))
fill(sender.source.filter, {symbol("selector"): "a = 1"})
sender.target.dynamic = True
fill(sender.target.properties, {symbol("lifetime-policy"): ulong(43)})
sender.open()
exchange()
receiver = server.connection.link_head(Endpoint.REMOTE_ACTIVE)
same("attach: name", (receiver.name, receiver.is_receiver), ("link-1", True))
same("attach: settle modes", (receiver.remote_snd_settle_mode, receiver.remote_rcv_settle_mode), (0, 1))
same("attach: max-message-size", receiver.remote_max_message_size, 2**40)
same("attach: source", described(receiver.remote_source), described(sender.source))
same("attach: target", described(receiver.remote_target), described(sender.target))
receiver.source.copy(receiver.remote_source)
receiver.target.copy(receiver.remote_target)
receiver.open()
receiver.flow(7)
exchange()
same("flow: credit", sender.credit, 7)

# transfer, one of them in several frames; every section of a message
first = Message(
    id=uuid.UUID("f81d4fae-7dec-11d0-a765-00a0c91e6bf6"), correlation_id=ulong(2**60), user_id=b"me", address="to",
    subject="subject ü", reply_to="back", content_type=symbol("text/plain"), content_encoding=symbol("gzip"),
    group_id="group", group_sequence=2**32 - 1, reply_to_group_id="other", durable=True, priority=9, ttl=2.5,
    delivery_count=3, first_acquirer=True, expiry_time=1351468800.0, creation_time=1351468799.0,
    instructions={symbol("x-opt-one"): short(-5)}, annotations={symbol("x-opt-two"): timestamp(5)},
    properties={"a": 1, "b": float32(0.5), "c": "ü", "d": ushort(5), "e": byte(-1), "f": decimal64(7), "g": b"octets"},
    body={"list": [None, True, uint(0), 2.5], symbol("nested"): {"array": Array(UNDESCRIBED, Data.INT, 1, 2, 300)}},
)
large = Message(id="large", body=bytes(range(256)) * 64, inferred=True)
plain = Message(body="text")
FIELDS = (
    "id", "correlation_id", "user_id", "address", "subject", "reply_to", "content_type", "content_encoding", "group_id",
    "group_sequence", "reply_to_group_id", "durable", "priority", "ttl", "delivery_count", "first_acquirer", "expiry_time",
    "creation_time", "instructions", "annotations", "properties", "body",
)
deliveries = []
for number, message in enumerate((first, large, plain, plain, plain)):
    deliveries.append(sender.delivery("tag-%d" % number))
    sender.stream(message.encode())
    sender.advance()
exchange()
STATES = (Delivery.ACCEPTED, Delivery.REJECTED, Delivery.RELEASED, Delivery.MODIFIED, Delivery.RECEIVED)
for number, (message, state) in enumerate(zip((first, large, plain, plain, plain), STATES)):
    delivery = receiver.current
    received = Message()
    received.decode(receiver.recv(delivery.pending))
    same(f"transfer {number}: tag", delivery.tag, "tag-%d" % number)
    for field in FIELDS:
        same(f"transfer {number}: {field}", getattr(received, field), getattr(message, field))
    if state == Delivery.REJECTED:
        delivery.local.condition = Condition("amqp:not-allowed", "no ü", {symbol("key"): 1})
    if state == Delivery.MODIFIED:
        delivery.local.failed = delivery.local.undeliverable = True
        delivery.local.annotations = {symbol("x-opt-why"): "because"}
    if state == Delivery.RECEIVED:
        delivery.local.section_number, delivery.local.section_offset = 5, 2**33
    delivery.update(state)
    receiver.advance()
exchange()
same("disposition: states", [delivery.remote_state for delivery in deliveries], list(STATES))
same("disposition: error", deliveries[1].remote.condition, Condition("amqp:not-allowed", "no ü", {symbol("key"): 1}))
modified, partial = deliveries[3].remote, deliveries[4].remote
same("disposition: modified", (modified.failed, modified.undeliverable), (True, True))
same("disposition: annotations", modified.annotations, {symbol("x-opt-why"): "because"})
same("disposition: received", (partial.section_number, partial.section_offset), (5, 2**33))
for delivery in deliveries:
    delivery.settle()
exchange()

# drain, detach, end, close
receiver.drain(3)
exchange()
same("flow: drain", (sender.drain_mode, sender.credit), (True, 5))
receiver.condition = Condition("amqp:link:detach-forced", "enough")
receiver.close()
exchange()
same("detach", (sender.remote_condition, sender.state & Endpoint.REMOTE_CLOSED != 0), (Condition("amqp:link:detach-forced", "enough"), True))
session.condition = Condition("amqp:session:errant-link", None)
session.close()
exchange()
ended = server.connection.session_head(Endpoint.REMOTE_CLOSED)
same("end", ended.remote_condition, Condition("amqp:session:errant-link", None))
client.connection.condition = Condition("amqp:connection:forced", "bye", {symbol("when"): timestamp(1)})
client.connection.close()
exchange()
same("close", server.connection.remote_condition, Condition("amqp:connection:forced", "bye", {symbol("when"): timestamp(1)}))
same("no engine complains", (client.transport.condition, server.transport.condition), (None, None))
