package proxy_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/config"
	"weir/proxy"
)

// Start a proxy in front of a Kafka cluster, which here is a Weir broker. Clients that connect to
// the proxy see only addresses of the proxy.
func ExampleStart() {
	b, stop := startBroker()
	defer stop()
	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{
		Upstream: []string{b.Addr()},
		Listen:   "127.0.0.1:0",
		Single:   true, // all brokers at one address
	}}})
	if err != nil {
		log.Fatal(err)
	}
	defer p.Close()

	addr := p.Addr()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	brokers, err := kadm.NewClient(client).ListBrokers(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	advertised := fmt.Sprint(brokers[0].Host, ":", brokers[0].Port)
	fmt.Println("the broker has the address of the proxy:", advertised == addr)
	// Output: the broker has the address of the proxy: true
}

func startBroker() (b *broker.Broker, stop func()) {
	dir, err := os.MkdirTemp("", "example-")
	if err != nil {
		log.Fatal(err)
	}
	source, err := config.FromSets([]string{"listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + dir})
	if err != nil {
		log.Fatal(err)
	}
	settings, _, err := config.Resolve(source)
	if err != nil {
		log.Fatal(err)
	}
	b, err = broker.Start(context.Background(), broker.Config{Settings: settings})
	if err != nil {
		log.Fatal(err)
	}
	return b, func() {
		b.Close()
		os.RemoveAll(dir)
	}
}
