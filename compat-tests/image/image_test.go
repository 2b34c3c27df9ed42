package image

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"

	compat "weir/compat-tests"
)

// The container is published on a port that the test
// chose, advertises that port, serves every Go client, and keeps its data after a stop.
func TestImage(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	port := freePort(t)
	addr := net.JoinHostPort("127.0.0.1", port)
	running, err := run(ctx, t, port, map[string]string{"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://" + addr, "KAFKA_NUM_PARTITIONS": "3"},
		"ready: broker 1 on PLAINTEXT://"+addr)
	if err != nil {
		t.Fatal(err)
	}
	b := &compat.Broker{Addr: addr}
	written := map[string][]compat.Record{}
	for _, c := range compat.Clients() {
		topic := compat.CreateTopic(t, b, 3)
		for i := range 300 {
			written[topic] = append(written[topic], compat.Record{Partition: int32(i % 3), Value: fmt.Appendf(nil, "%s %d", c.Name(), i)})
		}
		compat.Produce(t, c, addr, topic, compat.Options{Codec: "zstd"}, written[topic])
	}
	check(ctx, t, addr, written)

	limit := 20 * time.Second
	if err := running.Stop(ctx, &limit); err != nil {
		t.Fatal(err)
	}
	state, err := running.State(ctx)
	if err != nil || state.ExitCode != 0 {
		t.Fatalf("the container stopped with state %+v (error: %v), want exit code 0", state, err)
	}
	if err := running.Start(ctx); err != nil {
		t.Fatal(err)
	}
	check(ctx, t, addr, written)
}

// run starts a container, publishes its port 9092 on a port of this host, and returns when the
// container has logged the text ready. The container is removed when the test ends.
func run(ctx context.Context, t *testing.T, port string, env map[string]string, ready string,
	more ...testcontainers.ContainerCustomizer) (testcontainers.Container, error) {
	c, err := testcontainers.Run(ctx, image(t), append(more,
		testcontainers.WithExposedPorts("9092/tcp"),
		testcontainers.WithHostConfigModifier(func(host *container.HostConfig) {
			host.PortBindings = network.PortMap{network.MustParsePort("9092/tcp"): {{HostIP: netip.MustParseAddr("127.0.0.1"), HostPort: port}}}
		}),
		testcontainers.WithEnv(env),
		testcontainers.WithWaitStrategy(wait.ForLog(ready)))...)
	testcontainers.CleanupContainer(t, c)
	return c, err
}

// check reads all records with every client.
func check(ctx context.Context, t *testing.T, addr string, written map[string][]compat.Record) {
	t.Helper()
	for topic, records := range written {
		for _, c := range compat.Clients() {
			for p := range int32(3) {
				got, err := c.Consume(ctx, addr, topic, p, 0, len(records)/3)
				if err != nil {
					t.Fatalf("%s: %v", c.Name(), err)
				}
				for i, r := range got {
					if want := records[i*3+int(p)]; !bytes.Equal(r.Value, want.Value) || r.Offset != int64(i) {
						t.Fatalf("%s: got %q at partition %d, offset %d, want %q", c.Name(), r.Value, p, r.Offset, want.Value)
					}
				}
			}
		}
	}
}

func freePort(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
}
