// Runs one check with Azure's go-amqp and prints its observations. Arguments: the check, the broker's URL, and an empty queue.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	amqp "github.com/Azure/go-amqp"
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func condition(err error) any {
	var remote *amqp.Error
	var link *amqp.LinkError
	if errors.As(err, &link) && link.RemoteErr != nil {
		return link.RemoteErr.Condition
	}
	if errors.As(err, &remote) {
		return remote.Condition
	}
	return err
}

func send(session *amqp.Session, address string, texts ...string) {
	sender := must(session.NewSender(ctx, address, nil))
	for _, text := range texts {
		message := amqp.NewMessage([]byte(text))
		message.ApplicationProperties = map[string]any{"size": len(text)}
		check(sender.Send(ctx, message, nil))
	}
}

func settlement(session *amqp.Session, queue string) {
	send(session, queue, "a", "b")
	receiver := must(session.NewReceiver(ctx, queue, &amqp.ReceiverOptions{Credit: -1}))
	next := func() *amqp.Message {
		check(receiver.IssueCredit(1))
		message := must(receiver.Receive(ctx, nil))
		fmt.Println(string(message.GetData()), message.Header.DeliveryCount, message.Annotations["x-opt-reason"])
		return message
	}
	check(receiver.ReleaseMessage(ctx, next()))
	failed := &amqp.ModifyMessageOptions{DeliveryFailed: true, Annotations: amqp.Annotations{"x-opt-reason": "busy"}}
	check(receiver.ModifyMessage(ctx, next(), failed))
	check(receiver.RejectMessage(ctx, next(), nil))
	check(receiver.AcceptMessage(ctx, next()))
}

func large(session *amqp.Session, queue string) {
	body := bytes.Repeat([]byte("0123456789"), 60_000)
	send(session, queue, string(body))
	message := must(must(session.NewReceiver(ctx, queue, nil)).Receive(ctx, nil))
	fmt.Println(bytes.Equal(message.GetData(), body))
}

func selectors(session *amqp.Session, queue string) {
	options := &amqp.ReceiverOptions{Filters: []amqp.LinkFilter{amqp.NewSelectorFilter("size = 3")}}
	topic := "/exchanges/amq.topic/" + queue
	receiver := must(session.NewReceiver(ctx, topic, options))
	send(session, topic, "alice", "bob")
	fmt.Println(string(must(receiver.Receive(ctx, nil)).GetData()))
	send(session, queue, "carol", "dan")
	fmt.Println(string(must(must(session.NewReceiver(ctx, queue, options)).Receive(ctx, nil)).GetData()))
}

func dynamic(session *amqp.Session, _ string) {
	receiver := must(session.NewReceiver(ctx, "", &amqp.ReceiverOptions{DynamicAddress: true}))
	send(session, receiver.Address(), "reply")
	fmt.Println(string(must(receiver.Receive(ctx, nil)).GetData()))
}

func refusals(session *amqp.Session, queue string) {
	missing := queue + "-missing"
	_, err := session.NewSender(ctx, missing, nil)
	fmt.Println(condition(err))
	message := &amqp.Message{Value: "lost", Properties: &amqp.MessageProperties{To: &missing}}
	fmt.Println(condition(must(session.NewSender(ctx, "", nil)).Send(ctx, message, nil)))
}

func main() {
	checks := map[string]func(*amqp.Session, string){
		"settlement": settlement, "large": large, "selectors": selectors, "dynamic": dynamic, "refusals": refusals,
	}
	connection := must(amqp.Dial(ctx, os.Args[2], nil))
	checks[os.Args[1]](must(connection.NewSession(ctx, nil)), os.Args[3])
	check(connection.Close())
}
