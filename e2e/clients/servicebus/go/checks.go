// Runs the check that the argument names, on a new queue of that name, and prints what it observes.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/to"
	bus "github.com/Azure/azure-sdk-for-go/sdk/messaging/azservicebus"
	"github.com/Azure/azure-sdk-for-go/sdk/messaging/azservicebus/admin"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func connection(keyName string) string {
	return "Endpoint=" + os.Getenv("ENDPOINT") + ";SharedAccessKeyName=" + keyName + ";SharedAccessKey=secret"
}

func main() {
	ctx, queue := context.Background(), os.Args[1]
	options := &bus.ClientOptions{RetryOptions: bus.RetryOptions{MaxRetries: -1}}
	administration := must(admin.NewClientFromConnectionString(connection("root"), nil))
	properties := &admin.QueueProperties{RequiresSession: to.Ptr(queue == "sessions")}
	must(administration.CreateQueue(ctx, queue, &admin.CreateQueueOptions{Properties: properties}))
	client := must(bus.NewClientFromConnectionString(connection("root"), options))
	sender, receiver := must(client.NewSender(queue, nil)), must(client.NewReceiverForQueue(queue, nil))
	sent := &bus.Message{Body: []byte("x"), SessionID: to.Ptr("a")}

	switch queue {
	case "settlement":
		batch := must(sender.NewMessageBatch(ctx, nil))
		check(batch.AddMessage(sent, nil))
		check(sender.SendMessageBatch(ctx, batch, nil))
		message := must(receiver.ReceiveMessages(ctx, 1, nil))[0]
		fmt.Println(string(message.Body), message.DeliveryCount)
		check(receiver.RenewMessageLock(ctx, message, nil))
		check(receiver.AbandonMessage(ctx, message, nil))
		message = must(receiver.ReceiveMessages(ctx, 1, nil))[0]
		fmt.Println(string(message.Body), message.DeliveryCount)
		check(receiver.DeferMessage(ctx, message, nil))
		message = must(receiver.ReceiveDeferredMessages(ctx, []int64{*message.SequenceNumber}, nil))[0]
		check(receiver.DeadLetterMessage(ctx, message, &bus.DeadLetterOptions{Reason: to.Ptr("odd")}))
		dead := must(client.NewReceiverForQueue(queue, &bus.ReceiverOptions{SubQueue: bus.SubQueueDeadLetter}))
		message = must(dead.ReceiveMessages(ctx, 1, nil))[0]
		fmt.Println(string(message.Body), *message.DeadLetterReason)
		check(dead.CompleteMessage(ctx, message, nil))
		fmt.Println(must(administration.GetQueueRuntimeProperties(ctx, queue, nil)).TotalMessageCount)
	case "sessions":
		check(sender.SendMessage(ctx, sent, nil))
		session := must(client.AcceptNextSessionForQueue(ctx, queue, nil))
		fmt.Println(session.SessionID(), string(must(session.ReceiveMessages(ctx, 1, nil))[0].Body))
		check(session.SetSessionState(ctx, []byte("step"), nil))
		fmt.Println(string(must(session.GetSessionState(ctx, nil))))
		check(session.SetSessionState(ctx, nil, nil))
		fmt.Println(must(session.GetSessionState(ctx, nil)) == nil)
		check(session.Close(ctx))
		fmt.Println(must(client.AcceptSessionForQueue(ctx, queue, "a", nil)).SessionID())
	case "resend":
		check(sender.SendMessage(ctx, sent, nil))
		raw := must(receiver.ReceiveMessages(ctx, 1, nil))[0].RawAMQPMessage
		check(sender.SendAMQPAnnotatedMessage(ctx, raw, nil))
		batch := must(sender.NewMessageBatch(ctx, nil))
		check(batch.AddAMQPAnnotatedMessage(raw, nil))
		check(sender.SendMessageBatch(ctx, batch, nil))
		must(sender.ScheduleAMQPAnnotatedMessages(ctx, []*bus.AMQPAnnotatedMessage{raw}, time.Now(), nil))
		for copies := 0; copies < 3; copies++ {
			message := must(receiver.ReceiveMessages(ctx, 1, nil))[0]
			check(receiver.CompleteMessage(ctx, message, nil))
			fmt.Println(string(message.Body))
		}
	case "bodiless":
		bodiless := &bus.AMQPAnnotatedMessage{Properties: &bus.AMQPAnnotatedMessageProperties{MessageID: "id"}}
		check(sender.SendAMQPAnnotatedMessage(ctx, bodiless, nil))
		message := must(receiver.ReceiveMessages(ctx, 1, nil))[0]
		fmt.Println(message.MessageID, len(message.Body))
	case "errors":
		var status interface{ RPCCode() int }
		if errors.As(must(client.NewSender("missing", nil)).SendMessage(ctx, sent, nil), &status) {
			fmt.Println(status.RPCCode())
		}
		limited := must(bus.NewClientFromConnectionString(connection("sender"), options))
		var refusal *bus.Error
		if _, err := must(limited.NewReceiverForQueue(queue, nil)).ReceiveMessages(ctx, 1, nil); errors.As(err, &refusal) {
			fmt.Println(refusal.Code)
		}
		reader := must(admin.NewClientFromConnectionString(connection("sender"), nil))
		fmt.Println(must(reader.GetQueue(ctx, "missing", nil)) == nil)
	}
	check(client.Close(ctx))
}
