package broker_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/config"
)

// Start a broker with settings of your own, as `weir broker --set` takes them.
func ExampleStart() {
	dir, err := os.MkdirTemp("", "example-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	source, err := config.FromSets([]string{"node.id=7", "listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + dir})
	if err != nil {
		log.Fatal(err)
	}
	settings, _, err := config.Resolve(source)
	if err != nil {
		log.Fatal(err)
	}
	b, err := broker.Start(context.Background(), broker.Config{Settings: settings})
	if err != nil {
		log.Fatal(err)
	}
	defer b.Close()

	// Any Kafka client can connect to b.Addr().
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	brokers, err := kadm.NewClient(client).ListBrokers(context.Background())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("brokers:", brokers.NodeIDs())
	// Output: brokers: [7]
}

// Start three brokers as one cluster in this process, and stop one of them.
func ExampleStartCluster() {
	dir, err := os.MkdirTemp("", "example-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ctx := context.Background()
	c, err := broker.StartCluster(ctx, 3, broker.ClusterConfig{Dir: dir, Set: []string{"default.replication.factor=3"}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	fmt.Println("brokers:", len(c.Addrs()))
	if err := c.Stop(2); err != nil {
		log.Fatal(err)
	}
	fmt.Println("after a stop:", len(c.Addrs()))
	// Output:
	// brokers: 3
	// after a stop: 2
}
