// The steps of ../interruptions.long.test.ts. Each line of the input names one, and each step prints one line.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/to"
	bus "github.com/Azure/azure-sdk-for-go/sdk/messaging/azservicebus"
)

type receiver interface {
	ReceiveMessages(context.Context, int, *bus.ReceiveMessagesOptions) ([]*bus.ReceivedMessage, error)
	CompleteMessage(context.Context, *bus.ReceivedMessage, *bus.CompleteMessageOptions) error
	DeadLetterMessage(context.Context, *bus.ReceivedMessage, *bus.DeadLetterOptions) error
}

func main() {
	ctx := context.Background()
	var client *bus.Client
	var current receiver
	var messages []*bus.ReceivedMessage
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var err error
		step, argument, _ := strings.Cut(input.Text(), " ")
		switch step {
		case "connect":
			// This version always uses TLS, and each gateway of the test has its own development certificate.
			options := &bus.ClientOptions{TLSConfig: &tls.Config{InsecureSkipVerify: true}}
			client, err = bus.NewClientFromConnectionString(strings.Split(argument, ";UseDevelopmentEmulator")[0], options)
		case "open":
			current, err = client.NewReceiverForQueue(argument, nil)
		case "accept":
			current, err = client.AcceptNextSessionForQueue(ctx, argument, nil)
		case "receive":
			messages, err = current.ReceiveMessages(ctx, 1, nil)
			if err == nil && len(messages) == 0 {
				err = fmt.Errorf("no message")
			}
		case "complete":
			err = current.CompleteMessage(ctx, messages[0], nil)
		case "dead-letter":
			options := &bus.DeadLetterOptions{ErrorDescription: to.Ptr(strings.Repeat("x", 30000))}
			err = current.DeadLetterMessage(ctx, messages[0], options)
		}
		if err == nil {
			fmt.Println("ok")
		} else {
			fmt.Println(strings.ReplaceAll(err.Error(), "\n", " "))
		}
	}
}
