"""An RPC worker and an RPC client on pika. The client's request reaches NATS, which calls the worker."""
import sys

import pika

channel = pika.BlockingConnection(pika.URLParameters(sys.argv[1])).channel()


def work(channel, method, properties, body):
    answer = pika.BasicProperties(correlation_id=properties.correlation_id)
    channel.basic_publish("", properties.reply_to, b"worker(" + body + b")", answer)
    channel.basic_ack(method.delivery_tag)


def answered(channel, method, properties, body):
    print(properties.correlation_id, body.decode())
    channel.stop_consuming()


channel.basic_consume("rpc", work)
replies = channel.queue_declare("", exclusive=True).method.queue
channel.basic_consume(replies, answered, auto_ack=True)
channel.basic_publish("", "to-service", b"hello", pika.BasicProperties(reply_to=replies, correlation_id="first"))
channel.start_consuming()
