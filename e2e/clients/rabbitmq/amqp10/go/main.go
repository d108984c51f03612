// The scenario of ../../amqp10.long.test.ts.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/Azure/go-amqp"
	rmq "github.com/rabbitmq/rabbitmq-amqp-go-client/pkg/rabbitmqamqp"
)

var ctx, _ = context.WithTimeout(context.Background(), time.Minute)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func failed[T any](_ T, err error) string {
	if err == nil {
		return "served"
	}
	return "refused"
}

func dial(password, vhost string) (*rmq.AmqpConnection, error) {
	return rmq.Dial(ctx, fmt.Sprintf("amqp://guest:%s@127.0.0.1:%s/%s", password, os.Args[1], vhost), &rmq.AmqpConnOptions{
		SASLType: amqp.SASLTypePlain("guest", password),
	})
}

func send(publisher *rmq.Publisher) string {
	message := rmq.NewMessage([]byte("order"))
	// Go writes this as a signed integer.
	message.Properties = &amqp.MessageProperties{MessageID: 123}
	outcome := must(publisher.Publish(ctx, message)).Outcome
	return strings.ToLower(strings.TrimPrefix(fmt.Sprintf("%T", outcome), "*encoding.State"))
}

func main() {
	name := os.Args[2]
	fmt.Println("wrong password:", failed(dial("wrong", "")))
	fmt.Println("unknown virtual host:", failed(dial("guest", "nowhere")))
	connection := must(dial("guest", ""))
	management := connection.Management()
	must(management.DeclareExchange(ctx, &rmq.TopicExchangeSpecification{Name: name}))
	must(management.DeclareQueue(ctx, &rmq.QuorumQueueSpecification{Name: name}))
	binding := must(management.Bind(ctx, &rmq.ExchangeToQueueBindingSpecification{SourceExchange: name, DestinationQueue: name, BindingKey: "order.*"}))
	fmt.Println("other type of queue:", failed(management.DeclareQueue(ctx, &rmq.ClassicQueueSpecification{Name: name})))
	publisher := must(connection.NewPublisher(ctx, &rmq.ExchangeAddress{Exchange: name, Key: "order.paid"}, nil))
	fmt.Println("missing queue:", failed(connection.NewPublisher(ctx, &rmq.QueueAddress{Queue: "missing"}, nil)))
	fmt.Println("unbound key:", send(must(connection.NewPublisher(ctx, &rmq.ExchangeAddress{Exchange: name, Key: "other"}, nil))))
	fmt.Println("bound key:", send(publisher))
	consumer := must(connection.NewConsumer(ctx, name, nil))
	delivery := must(consumer.Receive(ctx))
	check(delivery.Accept(ctx))
	fmt.Println("received:", string(delivery.Message().GetData()), delivery.Message().Annotations["x-routing-key"])
	check(consumer.Close(ctx))
	send(publisher)
	fmt.Println("purged:", must(management.PurgeQueue(ctx, name)))
	check(management.Unbind(ctx, binding))
	fmt.Println("after unbind:", send(publisher))
	check(management.DeleteQueue(ctx, name))
	check(management.DeleteExchange(ctx, name))
	fmt.Println("deleted queue:", failed(management.QueueInfo(ctx, name)))
	check(connection.Close(ctx))
}
