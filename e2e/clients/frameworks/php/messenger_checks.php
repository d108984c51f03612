<?php
// Symfony Messenger over the amqp extension, unchanged: exchanges and queues set up by itself, delays, retries.
require_once '/usr/share/php/Symfony/Component/Messenger/autoload.php';
require_once '/usr/share/php/Symfony/Component/Messenger/Bridge/Amqp/autoload.php';

use Symfony\Component\Messenger\Bridge\Amqp\Transport\AmqpTransportFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;

final class Paid
{
    public function __construct(public int $order) {}
}

function check(string $name, callable $work): void
{
    try {
        $work();
        echo json_encode(['check' => $name, 'ok' => true]), "\n";
    } catch (\Throwable $error) {
        echo json_encode(['check' => $name, 'ok' => false, 'detail' => (string) $error]), "\n";
    }
}

/** The orders of the next messages; waits for them. */
function receive($transport, int $count): array
{
    $orders = [];
    for ($end = microtime(true) + 20; count($orders) < $count && microtime(true) < $end; usleep(20_000)) {
        foreach ($transport->get() as $envelope) {
            $orders[] = $envelope->getMessage()->order;
            $transport->ack($envelope);
        }
    }

    return $orders;
}

$name = sprintf('test-messenger.%d.%d', getmypid(), time());
$dsn = sprintf('amqp://guest:guest@%s:%s/%%2f/%s', getenv('AMQP_HOST'), getenv('AMQP_PORT'), $name);
$transport = (new AmqpTransportFactory())->createTransport($dsn, [], new PhpSerializer());

check('sets its exchange and queue up', fn () => $transport->setup());

check('brings messages in their order', function () use ($transport) {
    foreach (range(1, 10) as $order) {
        $transport->send(new Envelope(new Paid($order)));
    }
    $orders = receive($transport, 10);
    assert($orders === range(1, 10), json_encode($orders));
});

check('delays messages', function () use ($transport) {
    $since = microtime(true);
    $transport->send(new Envelope(new Paid(1), [new DelayStamp(1500)]));
    $transport->send(new Envelope(new Paid(2), [new DelayStamp(500)]));
    $orders = receive($transport, 2);
    assert($orders === [2, 1], json_encode($orders));
    assert(microtime(true) - $since >= 1.5, 'too early');
});

check('rejects what its handler cannot do', function () use ($transport) {
    $transport->send(new Envelope(new Paid(3)));
    for ($end = microtime(true) + 20; microtime(true) < $end; usleep(20_000)) {
        foreach ($transport->get() as $envelope) {
            $transport->reject($envelope);
            assert($transport->getMessageCount() === 0);

            return;
        }
    }
    throw new RuntimeException('nothing came');
});
