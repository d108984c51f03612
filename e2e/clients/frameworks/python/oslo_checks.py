"""oslo.messaging, unchanged: calls, casts and fanouts between an RPC server and its clients, and notifications."""
import time

import oslo_messaging
from checks import HOST, PORT, check, run, unique
from oslo_config import cfg

URL = f"rabbit://guest:guest@{HOST}:{PORT}/"


cfg.CONF([], project="amqp")


class Endpoint:
    def __init__(self):
        self.casts = []

    def add(self, context, a, b):
        return a + b

    def note(self, context, text):
        self.casts.append(text)


topic = unique("compute") + ".v2"
endpoint = Endpoint()
transport = oslo_messaging.get_rpc_transport(cfg.CONF, url=URL)
server = oslo_messaging.get_rpc_server(
    transport, oslo_messaging.Target(topic=topic, server="node-1.example"), [endpoint], executor="threading"
)
server.start()
client = oslo_messaging.RPCClient(transport, oslo_messaging.Target(topic=topic), timeout=20)


def until(condition):
    end = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < end, "too late"
        time.sleep(0.05)


@check
def calls():
    for number in range(20):
        assert client.call({}, "add", a=number, b=1) == number + 1
    assert client.prepare(server="node-1.example").call({}, "add", a=1, b=1) == 2


@check
def casts_and_fans_out():
    client.cast({}, "note", text="cast")
    client.prepare(fanout=True).cast({}, "note", text="fanout")
    until(lambda: len(endpoint.casts) == 2)
    assert sorted(endpoint.casts) == ["cast", "fanout"], endpoint.casts


@check
def notifies():
    seen = []

    class Listener:
        def info(self, context, publisher, event, payload, metadata):
            seen.append((event, payload))

    events = oslo_messaging.get_notification_transport(cfg.CONF, url=URL)
    name = unique("notifications")
    listener = oslo_messaging.get_notification_listener(
        events, [oslo_messaging.Target(topic=name)], [Listener()], executor="threading"
    )
    listener.start()
    notifier = oslo_messaging.Notifier(events, driver="messaging", publisher_id="a.b", topics=[name])
    notifier.info({}, "compute.start", {"id": 1})
    until(lambda: seen)
    listener.stop()
    listener.wait()
    assert seen == [("compute.start", {"id": 1})], seen


@check
def stops():
    server.stop()
    server.wait()


run()
