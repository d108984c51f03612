"""The scenario of ../amqp10.long.test.ts, with version 2 of the client."""
import queue
import sys

from rabbitmq_amqp_python_client import AMQPError, Connection, ConnectionParameters, Data, Message, QueueType

port, name = sys.argv[1:]


def dial(**more):
    return Connection(ConnectionParameters(**{"host": "127.0.0.1", "port": int(port), "user": "guest", "password": "guest", **more}))


def refused(step, action):
    try:
        action()
        print(f"{step}: served")
    except AMQPError:
        print(f"{step}: refused")


def send(publisher):
    return publisher.publish(Message(body=Data(b"order"))).outcome.state.name.lower()


def handle(context, message):
    context.accept()
    received.put(f"{message.body_as_string()} {message.message_annotations.value['x-routing-key']}")


received = queue.Queue()
refused("wrong password", lambda: dial(password="wrong"))
refused("unknown virtual host", lambda: dial(virtual_host="nowhere"))
connection = dial()
management = connection.management()
management.exchange(name).type("topic").declare()
management.queue(name).type(QueueType.QUORUM).declare()
management.bind(source=name, destination=name, binding_key="order.*")
refused("other type of queue", lambda: management.queue(name).type(QueueType.CLASSIC).declare())
publisher = connection.publisher_builder().exchange(name).key("order.paid").build()
refused("missing queue", lambda: connection.publisher_builder().queue("missing").build())
print("unbound key:", send(connection.publisher_builder().exchange(name).key("other").build()))
print("bound key:", send(publisher))
consumer = connection.consumer_builder().queue(name).message_handler(handle).build()
print("received:", received.get())
consumer.close()
send(publisher)
print("purged:", management.queue(name).purge())
management.unbind(source=name, destination=name, binding_key="order.*")
print("after unbind:", send(publisher))
management.queue(name).delete()
management.exchange(name).delete()
refused("deleted queue", lambda: management.queue_info(name))
connection.close()
