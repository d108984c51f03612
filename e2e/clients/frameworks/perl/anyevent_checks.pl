# AnyEvent::RabbitMQ, unchanged: it opens with the protocol header of AMQP 0-9 and signs every message with its user.
use strict;
use warnings;
use AnyEvent;
use AnyEvent::RabbitMQ;
use JSON::PP;

$| = 1;
my $unique = "test-perl.$$." . time;

sub say_check {
    my ($name, $detail) = @_;
    print encode_json({ check => $name, ok => $detail eq '' ? JSON::PP::true : JSON::PP::false, detail => $detail }), "\n";
    exit 1 if $detail ne '';
}

# Waits for one of a call's two outcomes.
sub done {
    my ($name, $call) = @_;
    my $cv = AnyEvent->condvar;
    my $timer = AnyEvent->timer(after => 20, cb => sub { $cv->send('no answer') });
    my $result;
    $call->(
        on_success => sub { $result = shift; $cv->send('') },
        on_failure => sub { $cv->send("@_") },
    );
    say_check($name, $cv->recv);
    return $result;
}

my $client = AnyEvent::RabbitMQ->new->load_xml_spec;
done('connects', sub {
    $client->connect(
        host => $ENV{AMQP_HOST}, port => $ENV{AMQP_PORT}, user => 'guest', pass => 'guest', vhost => '/', timeout => 20,
        on_close => sub {}, on_read_failure => sub { die @_ }, @_
    );
});
my $channel = done('opens a channel', sub { $client->open_channel(@_) });
done('declares an exchange', sub { $channel->declare_exchange(exchange => "$unique.x", type => 'topic', auto_delete => 1, @_) });
done('declares a queue', sub { $channel->declare_queue(queue => "$unique.q", exclusive => 1, @_) });
done('binds', sub { $channel->bind_queue(queue => "$unique.q", exchange => "$unique.x", routing_key => 'a.*', @_) });

my $received = AnyEvent->condvar;
my @bodies;
done('consumes', sub {
    $channel->consume(
        queue => "$unique.q", no_ack => 0,
        on_consume => sub {
            my $message = shift;
            push @bodies, $message->{body}->payload;
            $channel->ack(delivery_tag => $message->{deliver}->method_frame->delivery_tag);
            $received->send if @bodies == 10;
        }, @_
    );
});
$channel->publish(exchange => "$unique.x", routing_key => 'a.b', body => "m$_") for 1 .. 10;
my $late = AnyEvent->timer(after => 20, cb => sub { $received->send });
$received->recv;
say_check('receives what it publishes', join(' ', @bodies) eq join(' ', map { "m$_" } 1 .. 10) ? '' : "@bodies");
done('closes', sub { $client->close(@_) });
