package broker_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/broker/brokertest"
)

// TestLocal uses a broker like a server in the same process: it connects with the login of the node.
func TestLocal(t *testing.T) {
	settings := map[string]string{
		"listeners":                      "SASL_PLAINTEXT://127.0.0.1:0",
		"security.inter.broker.protocol": "SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
		"sasl.mechanism.inter.broker.protocol": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": "org.apache.kafka.common.security." +
			`plain.PlainLoginModule required username="admin" password="a" user_admin="a";`,
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":           "User:admin",
	}
	var options []brokertest.Option
	for name, value := range settings {
		options = append(options, brokertest.Set(name, value))
	}
	b := broker.NewLocal(brokertest.Start(t, options...))

	client, err := kgo.NewClient(kgo.SeedBrokers(b.Address()), kgo.Dialer(b.Dial))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "t"); err != nil {
		t.Errorf("the connection does not have the login of the node: %v", err)
	}
}
