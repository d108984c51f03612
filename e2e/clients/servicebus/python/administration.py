"""azure-servicebus's administration client, unchanged, over TLS. Prints a JSON line for each check."""

import json
import os
from datetime import timedelta

from azure.core.exceptions import ResourceExistsError, ResourceNotFoundError
from azure.servicebus import ServiceBusClient, ServiceBusMessage
from azure.servicebus.management import (
    CorrelationRuleFilter,
    ServiceBusAdministrationClient,
    SqlRuleAction,
    SqlRuleFilter,
)

connection = os.environ["SERVICEBUS"]


def check(name, actual, expected):
    print(json.dumps({"check": name, "ok": actual == expected, "detail": repr(actual)}), flush=True)


def refusal(error, work):
    try:
        work()
    except error as refused:
        return type(refused).__name__
    return None


with ServiceBusAdministrationClient.from_connection_string(connection) as client:
    queue = client.create_queue("pyqueue", lock_duration=timedelta(seconds=30), max_delivery_count=4, user_metadata="<&>")
    check("create a queue", (queue.name, queue.max_delivery_count), ("pyqueue", 4))
    check("create it twice", refusal(ResourceExistsError, lambda: client.create_queue("pyqueue")), "ResourceExistsError")
    queue = client.get_queue("pyqueue")
    check("get it", (queue.lock_duration, queue.user_metadata), (timedelta(seconds=30), "<&>"))
    queue.max_delivery_count = 5
    client.update_queue(queue)
    check("update it", client.get_queue("pyqueue").max_delivery_count, 5)
    check("get what is missing", refusal(ResourceNotFoundError, lambda: client.get_queue("none")), "ResourceNotFoundError")

    client.create_topic("pytopic")
    for number in range(3):
        client.create_subscription("pytopic", f"s{number}", forward_to="pyqueue" if number == 2 else None)
    check("list subscriptions", [each.name for each in client.list_subscriptions("pytopic")], ["s0", "s1", "s2"])
    client.create_rule("pytopic", "s0", "sql", filter=SqlRuleFilter("size > @s", {"@s": 5}), action=SqlRuleAction("SET seen = 1"))
    client.create_rule("pytopic", "s0", "label", filter=CorrelationRuleFilter(label="x", properties={"a": 1}))
    client.delete_rule("pytopic", "s0", "$Default")
    rules = {each.name: each for each in client.list_rules("pytopic", "s0")}
    check("list rules", sorted(rules), ["label", "sql"])
    check("a rule's parameters", rules["sql"].filter.parameters, {"@s": 5})
    check("a rule's properties", rules["label"].filter.properties, {"a": 1})

    with ServiceBusClient.from_connection_string(connection) as service:
        with service.get_topic_sender("pytopic") as sender:
            sender.send_messages(ServiceBusMessage("y", application_properties={"size": 6}))
    counts = client.get_subscription_runtime_properties("pytopic", "s0")
    check("count messages", counts.active_message_count, 1)
    check("count forwarded ones", client.get_queue_runtime_properties("pyqueue").active_message_count, 1)
    client.delete_topic("pytopic")
    client.delete_queue("pyqueue")
    check("delete", "pyqueue" in [each.name for each in client.list_queues()], False)
    check("the namespace", client.get_namespace_properties().name, "sbemulatorns")
