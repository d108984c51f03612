"""qpid-proton, unchanged, with the links that qpid-jms attaches for topics: their names, sources and filters."""
import json
import os

from proton import Data, Described, Message, Terminus, symbol, ulong
from proton.reactor import Container, ReceiverOption, Selector
from proton.utils import BlockingConnection, LinkDetached

URL = "amqp://guest:guest@%s:%s" % (os.environ["AMQP_HOST"], os.environ["AMQP_PORT"])
TOPIC = os.environ["AMQP_EXCHANGE"]


def same(name, seen, expected):
    ok = seen == expected
    print(json.dumps({"check": name, "ok": ok, "detail": "" if ok else f"{seen!r} is not {expected!r}"[:500]}), flush=True)


def connect(client_id):
    container = Container()
    container.container_id = client_id
    return BlockingConnection(URL, container=container, allowed_mechs="PLAIN", allow_insecure_mechs=True, timeout=90)


class JmsSource(ReceiverOption):
    """What qpid-jms writes into the source of a topic's consumer."""

    def __init__(self, durable=False, shared=False, is_global=False, selector=None):
        self.durable, self.selector = durable, selector
        self.capabilities = ["topic"] + (["shared"] if shared else []) + (["global"] if is_global else [])

    def apply(self, receiver):
        source = receiver.source
        source.durability = Terminus.DELIVERIES if self.durable else Terminus.NONDURABLE
        source.expiry_policy = Terminus.EXPIRE_NEVER if self.durable else Terminus.EXPIRE_WITH_LINK
        source.distribution_mode = Terminus.DIST_MODE_COPY
        source.capabilities.put_array(False, Data.SYMBOL)
        source.capabilities.enter()
        for capability in self.capabilities:
            source.capabilities.put_symbol(capability)
        source.capabilities.exit()
        if self.selector is not None:
            described = Described(ulong(0x0000468C00000004), self.selector)
            source.filter.put_dict({symbol("jms-selector"): described})


class NoSource(ReceiverOption):
    """What qpid-jms attaches to unsubscribe."""

    def apply(self, receiver):
        receiver.source.type = Terminus.UNSPECIFIED


def capabilities(receiver):
    data = receiver.link.remote_source.capabilities
    data.rewind()
    data.next()
    if data.type() == Data.SYMBOL:
        return [str(data.get_symbol())]
    return [str(each) for each in data.get_py_array().elements]


publisher = connect("publisher")
sender = publisher.create_sender("/exchanges/" + TOPIC + "/news")


def say(*bodies):
    for body in bodies:
        sender.send(Message(body=body, properties={"number": int(body)}))


def receive(receiver):
    body = receiver.receive().body
    receiver.accept()
    return body


def attach(client, name, **wanted):
    return client.create_receiver(TOPIC, name=name, options=JmsSource(**wanted))


def unsubscribe(client, name):
    """Resolves to what refuses it."""
    try:
        client.create_receiver(None, name=name, credit=0, options=NoSource()).close()
        return None
    except LinkDetached as refusal:
        return refusal.condition


# createDurableConsumer(topic, "sub", "number > 1"), whose client goes and comes back.
client = connect("client")
same("the connection offers them", "SHARED-SUBS" in str(client.conn.remote_offered_capabilities), True)
durable = attach(client, "sub", durable=True, selector="number > 1")
same("durable", capabilities(durable), ["topic"])
taken = durable.link.remote_source.filter
taken.rewind()
same("its filter", taken.next() is not None and "jms-selector" in taken.get_object(), True)
client.close()
say("1", "2")
client = connect("client")
durable = attach(client, "sub", durable=True, selector="number > 1")
same("after a return", receive(durable), "2")
client.close()

# unsubscribe("sub")
client = connect("client")
same("unsubscribe", unsubscribe(client, "sub"), None)
same("unsubscribe again", unsubscribe(client, "sub"), "amqp:not-found")

# createSharedDurableConsumer(topic, "shared") twice, with a client id; then without, from two clients.
for names, ids, is_global in ((("shared", "shared|2"), ("client", "client"), False), (("shared|global", "shared|global2"), ("a", "b"), True)):
    clients = [connect(each) for each in ids]
    links = [attach(each, name, durable=True, shared=True, is_global=is_global) for each, name in zip(clients, names)]
    say(*[str(n) for n in range(20)])
    got = [receive(link) for link in links for _ in range(10)]
    same("shared by %s and %s" % names, sorted(got, key=int), [str(n) for n in range(20)])
    expected = ["topic", "shared"] + (["global"] if is_global else [])
    same("capabilities of %s" % names[0], capabilities(links[0]), expected)
    for each in clients:
        each.close()

# createSharedConsumer(topic, "volatile") with and without a client id.
for name, is_global in (("volatile|volatile1", False), ("volatile|global-volatile1", True)):
    link = attach(client, name, shared=True, is_global=is_global)
    say("5")
    same(name, receive(link), "5")
    link.close()

# createConsumer(topic)
plain = attach(client, "qpid-jms:receiver:1:news")
say("6")
same("plain", receive(plain), "6")
client.close()
publisher.close()
