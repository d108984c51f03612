// Passes a message through a queue with amqp091-go, and counts the clean closes that it reports as failures.
package main

import (
	"fmt"
	"os"

	amqp "github.com/rabbitmq/amqp091-go"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	channel := must(must(amqp.Dial(os.Args[1])).Channel())
	queue := must(channel.QueueDeclare("", false, true, true, false, nil)).Name
	must(0, channel.Confirm(false))
	confirm := must(channel.PublishWithDeferredConfirm("", queue, true, false, amqp.Publishing{Body: []byte("hello")}))
	delivery := <-must(channel.Consume(queue, "", true, false, false, false, nil))
	fmt.Println(confirm.Wait(), string(delivery.Body))

	failures := 0
	for round := 0; round < 200; round++ {
		connection := must(amqp.Dial(os.Args[1]))
		closed := connection.NotifyClose(make(chan *amqp.Error, 1))
		if connection.Close() != nil || <-closed != nil {
			failures++
		}
	}
	fmt.Println(failures, "failures")
}
