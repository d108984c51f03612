"""The scenario of ../amqp10.long.test.ts, with version 1 of the client."""
import sys

from rabbitmq_amqp_python_client import (
    AMQPMessagingHandler,
    ClassicQueueSpecification,
    Environment,
    ExchangeSpecification,
    ExchangeToQueueBindingSpecification,
    ExchangeType,
    Message,
    OutcomeState,
    QuorumQueueSpecification,
    ValidationCodeException,
)
from rabbitmq_amqp_python_client.qpid.proton.utils import SendException

port, name = sys.argv[1:]


def dial(password="guest", vhost=""):
    connection = Environment(uri=f"amqp://guest:{password}@127.0.0.1:{port}/{vhost}").connection()
    connection.dial()
    return connection


def refused(step, action):
    try:
        action()
        print(f"{step}: served")
    except (Exception, ValidationCodeException):
        print(f"{step}: refused")


def send(publisher):
    try:
        state = publisher.publish(Message(body=b"order")).remote_state
    except SendException as error:
        state = error.state
    return "accepted" if state == OutcomeState.ACCEPTED else "released" if state == OutcomeState.RELEASED else state


class Received(Exception):
    """Ends the consumer's loop."""


class Handler(AMQPMessagingHandler):
    def on_amqp_message(self, event):
        self.delivery_context.accept(event)
        print("received:", bytes(event.message.body).decode(), event.message.annotations["x-routing-key"])
        raise Received


refused("wrong password", lambda: dial(password="wrong"))
refused("unknown virtual host", lambda: dial(vhost="nowhere"))
connection = dial()
management = connection.management()
management.declare_exchange(ExchangeSpecification(name=name, exchange_type=ExchangeType.topic))
management.declare_queue(QuorumQueueSpecification(name=name))
binding = management.bind(ExchangeToQueueBindingSpecification(name, name, "order.*"))
refused("other type of queue", lambda: management.declare_queue(ClassicQueueSpecification(name=name)))
publisher = connection.publisher(f"/exchanges/{name}/order.paid")
refused("missing queue", lambda: connection.publisher("/queues/missing"))
print("unbound key:", send(connection.publisher(f"/exchanges/{name}/other")))
print("bound key:", send(publisher))
consumer = dial().consumer(f"/queues/{name}", message_handler=Handler())
try:
    consumer.run()
except Received:
    consumer.close()
send(publisher)
print("purged:", management.purge_queue(name))
management.unbind(binding)
print("after unbind:", send(publisher))
management.delete_queue(name)
management.delete_exchange(name)
refused("deleted queue", lambda: management.queue_info(name))
