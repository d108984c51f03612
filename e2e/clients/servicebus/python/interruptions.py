"""The steps of ../interruptions.long.test.ts. Each line of the input names one, and each step prints one line."""

import sys

from azure.servicebus import NEXT_AVAILABLE_SESSION, ServiceBusClient, ServiceBusMessage

for line in sys.stdin:
    step, _, argument = line.strip().partition(" ")
    try:
        if step == "connect":
            client = ServiceBusClient.from_connection_string(argument)
        elif step == "open":
            receiver = client.get_queue_receiver(argument)
        elif step == "accept":
            receiver = client.get_queue_receiver(argument, session_id=NEXT_AVAILABLE_SESSION)
        elif step == "open-sender":
            sender = client.get_queue_sender(argument).__enter__()
        elif step == "send":
            sender.send_messages(ServiceBusMessage("result"))
        elif step == "close":
            receiver.close()
        elif step == "receive":
            (message,) = receiver.receive_messages()
        elif step == "complete":
            receiver.complete_message(message)
        elif step == "dead-letter":
            receiver.dead_letter_message(message, error_description="x" * 30000)
        print("ok", flush=True)
    except Exception as error:
        print(repr(error), flush=True)
