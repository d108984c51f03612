"""azure-servicebus for Python, unchanged: what a program does with a queue. Prints one JSON line a check."""

import json
import os
import sys
from datetime import datetime, timedelta, timezone

from azure.servicebus import ServiceBusClient, ServiceBusMessage, ServiceBusReceiveMode, ServiceBusSubQueue

QUEUE = "python"
FAILED = []


def check(name, ok, detail=""):
    print(json.dumps({"check": name, "ok": bool(ok), "detail": str(detail)}), flush=True)
    if not ok:
        FAILED.append(name)


def bodies(messages):
    return [b"".join(message.body).decode() for message in messages]


def receive(receiver, count):
    messages = []
    while len(messages) < count:
        more = receiver.receive_messages(max_message_count=count - len(messages), max_wait_time=30)
        if not more:
            break
        messages += more
    return messages


with ServiceBusClient.from_connection_string(os.environ["SERVICEBUS"]) as client:
    sender = client.get_queue_sender(QUEUE)
    receiver = client.get_queue_receiver(QUEUE)

    sender.send_messages(ServiceBusMessage("one", message_id="1", application_properties={"a": 1}))
    (one,) = receive(receiver, 1)
    check("a message comes as it was sent", bodies([one]) == ["one"] and one.message_id == "1", one)
    check("with its properties", one.application_properties == {b"a": 1}, one.application_properties)
    check("and is locked", one.locked_until_utc > datetime.now(timezone.utc), one.locked_until_utc)
    receiver.renew_message_lock(one)
    receiver.complete_message(one)

    batch = sender.create_message_batch()
    for number in range(10):
        batch.add_message(ServiceBusMessage(str(number)))
    sender.send_messages(batch)
    messages = receive(receiver, 10)
    check("a batch comes in order", bodies(messages) == [str(number) for number in range(10)], bodies(messages))
    for message in messages[2:]:
        receiver.complete_message(message)

    receiver.defer_message(messages[0])
    deferred = receiver.receive_deferred_messages([messages[0].sequence_number])
    check("a deferred message is received by its number", bodies(deferred) == ["0"], deferred)
    receiver.complete_message(deferred[0])

    receiver.dead_letter_message(messages[1], reason="why", error_description="because")
    dead = client.get_queue_receiver(QUEUE, sub_queue=ServiceBusSubQueue.DEAD_LETTER)
    (letter,) = receive(dead, 1)
    check("a dead letter tells why", letter.dead_letter_reason == "why", letter.dead_letter_reason)
    dead.complete_message(letter)

    due = datetime.now(timezone.utc) + timedelta(seconds=2)
    sender.schedule_messages(ServiceBusMessage("later"), due)
    (cancelled,) = sender.schedule_messages([ServiceBusMessage("never")], due)
    sender.cancel_scheduled_messages(cancelled)
    check("what is scheduled can be seen", bodies(receiver.peek_messages(10)) == ["later"], "")
    deleting = client.get_queue_receiver(QUEUE, receive_mode=ServiceBusReceiveMode.RECEIVE_AND_DELETE)
    later = receive(deleting, 1)
    check("and comes when it is due", bodies(later) == ["later"] and datetime.now(timezone.utc) >= due, later)

    # The client writes the delivery annotations of a received message after its body.
    sender.send_messages(ServiceBusMessage("again"))
    (first,) = receive(receiver, 1)
    receiver.dead_letter_message(first)
    (letter,) = receive(dead, 1)
    sender.send_messages(letter)
    sender.send_messages([letter, letter])
    sender.schedule_messages(letter, datetime.now(timezone.utc))
    copies = receive(receiver, 4)
    check("a received message is sent, batched and scheduled again", bodies(copies) == ["again"] * 4, copies)
    check("each with its own lock", len({each.lock_token for each in [letter, *copies]}) == 5, copies)
    dead.complete_message(letter)
    for message in copies:
        receiver.complete_message(message)

    # With each call the client gives its credit anew, for fewer messages than are on their way.
    received = []
    for number in range(0, 1000, 20):
        sender.send_messages([ServiceBusMessage(str(number + each)) for each in range(20)])
        for count in (200, 1):
            received += deleting.receive_messages(max_message_count=count, max_wait_time=0.01)
    received += receive(deleting, 1000 - len(received))
    check("what is deleted is received", sorted(map(int, bodies(received))) == list(range(1000)), len(received))

    check("nothing is left", receiver.peek_messages(10) == [], "")

sys.exit(1 if FAILED else 0)
