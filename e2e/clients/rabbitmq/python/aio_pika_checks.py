"""aio-pika's RPC pattern, which uses a headers exchange and priorities."""
import asyncio

import aio_pika
from aio_pika.patterns import RPC
from checks import URL, check, run


async def multiply(*, a, b):
    return a * b


async def call():
    async with await aio_pika.connect_robust(URL) as connection:
        server, client = [await RPC.create(await connection.channel()) for _ in range(2)]
        await server.register("multiply", multiply, auto_delete=True)
        results = await asyncio.gather(*(client.proxy.multiply(a=n, b=2) for n in range(50)))
        assert results == list(range(0, 100, 2)), results


@check
def calls_a_registered_method():
    asyncio.run(call())


run()
