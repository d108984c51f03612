"""aio-pika, unchanged: robust connections, publishing, consuming, and calls with a reply queue."""
import asyncio

import aio_pika
from checks import URL, check, run, unique


def asynchronous(function):
    """A check that is a coroutine."""

    def wrapped():
        asyncio.run(asyncio.wait_for(function(), 30))

    wrapped.__name__ = function.__name__
    return check(wrapped)


@asynchronous
async def publishes_and_consumes():
    connection = await aio_pika.connect_robust(URL)
    async with connection:
        channel = await connection.channel()
        await channel.set_qos(prefetch_count=10)
        exchange = await channel.declare_exchange(unique("events") + ".all", aio_pika.ExchangeType.TOPIC, auto_delete=True)
        queue = await channel.declare_queue(unique("aio.pika"), auto_delete=True)
        await queue.bind(exchange, "order.*")
        for number in range(20):
            message = aio_pika.Message(str(number).encode(), delivery_mode=aio_pika.DeliveryMode.PERSISTENT)
            await exchange.publish(message, routing_key="order.paid")
        seen = []
        async with queue.iterator() as messages:
            async for message in messages:
                async with message.process():
                    seen.append(int(message.body))
                if len(seen) == 20:
                    break
        assert seen == list(range(20)), seen


@asynchronous
async def sends_what_it_rejects_to_another_queue():
    async with await aio_pika.connect_robust(URL) as connection:
        channel = await connection.channel()
        dead = await channel.declare_queue(unique("dead"), exclusive=True)
        arguments = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead.name}
        queue = await channel.declare_queue(unique("alive"), exclusive=True, arguments=arguments)
        await channel.default_exchange.publish(aio_pika.Message(b"x"), routing_key=queue.name)
        message = await queue.get(timeout=5)
        await message.reject(requeue=False)
        for _ in range(100):
            letter = await dead.get(fail=False, no_ack=True)
            if letter is not None:
                break
            await asyncio.sleep(0.05)
        assert letter.headers["x-death"][0]["reason"] == "rejected", letter.headers


@asynchronous
async def calls_over_an_exclusive_queue():
    async with await aio_pika.connect_robust(URL) as connection:
        server = await connection.channel()
        requests = await server.declare_queue(unique("rpc"), exclusive=True)

        async def answer(message):
            async with message.process():
                reply = aio_pika.Message(message.body[::-1], correlation_id=message.correlation_id)
                await server.default_exchange.publish(reply, routing_key=message.reply_to)

        await requests.consume(answer)
        client = await connection.channel()
        replies = await client.declare_queue(exclusive=True)
        received = asyncio.get_running_loop().create_future()
        await replies.consume(lambda message: asyncio.sleep(0, received.set_result(message)), no_ack=True)
        request = aio_pika.Message(b"abc", correlation_id="1", reply_to=replies.name)
        await client.default_exchange.publish(request, routing_key=requests.name)
        assert (await received).body == b"cba"


@asynchronous
async def opens_overlapping_channels_beyond_channel_max():
    async with await aio_pika.connect(URL) as connection:
        # The library numbers a channel after the highest open one.
        channel = await connection.channel(2040)
        queue = (await channel.declare_queue(exclusive=True)).name
        for _ in range(20):
            previous, channel = channel, await connection.channel()
            await channel.default_exchange.publish(aio_pika.Message(b"x"), routing_key=queue)
            await previous.close()
        assert channel.number > 2047, channel.number
        assert (await channel.declare_queue(queue, passive=True)).declaration_result.message_count == 20


run()
