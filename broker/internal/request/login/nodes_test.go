package login

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"weir/controller"
	"weir/internal/sys/syserr"
)

// As in Kafka, a second controller listener needs no settings of a client. With one mechanism,
// there is nothing to choose. A broker may know nothing about the listener but its name.
func TestSecondControllerListenerNeedsNoLogin(t *testing.T) {
	const common = "node.id=1 listener.security.protocol.map=OPEN:PLAINTEXT,CLOSED:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT controller.quorum.voters=1@one:1 "
	const module = "listener.name.closed.plain.sasl.jaas.config=" + plainModule
	for _, test := range []struct {
		sets, more string
		want       int // names through which the node can connect
	}{
		{"process.roles=controller listeners=OPEN://127.0.0.1:1,CLOSED://127.0.0.1:2 controller.listener.names=OPEN,CLOSED sasl.enabled.mechanisms=PLAIN", module, 2},
		{"process.roles=controller listeners=OPEN://127.0.0.1:1,CLOSED://127.0.0.1:2 controller.listener.names=OPEN,CLOSED sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
			module + "\nlistener.name.closed.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;", 1},
		{"process.roles=broker controller.quorum.voters=2@one:1 listeners=PLAINTEXT://127.0.0.1:1 controller.listener.names=OPEN,CLOSED", "http.hosts=x", 1},
		{"process.roles=broker controller.quorum.voters=2@one:1 listeners=PLAINTEXT://127.0.0.1:1 controller.listener.names=CLOSED,OPEN", "http.hosts=x", 0},
	} {
		x, log, err := open(t, "", common+test.sets, strings.Split(test.more, "\n")...)
		if test.want == 0 {
			if err == nil || !strings.Contains(err.Error(), "sasl.mechanism.controller.protocol") {
				t.Errorf("%s: %v", test.sets, err)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s: %v", test.sets, err)
			continue
		}
		if got := len(x.nodes.controllers); got != test.want || strings.Contains(log, "listener=CLOSED") != (got == 1) {
			t.Errorf("%s: %d listeners, want %d; log %s", test.sets, got, test.want, log)
		}
		x.Close()
	}
}

// A plaintext listener may not answer a node that tries to log in, for example while it starts. The
// node then also tries without a login, and begins with what has worked the next time. It does not
// do so as soon as a login is slow: a secured listener would warn of it.
func TestListenerThatDoesNotAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, _, err := open(t, "", "node.id=1 process.roles=controller controller.listener.names=OPEN,CLOSED listeners=OPEN://127.0.0.1:1,CLOSED://127.0.0.1:2 controller.quorum.voters=1@one:1 "+
			"listener.security.protocol.map=OPEN:PLAINTEXT,CLOSED:SASL_PLAINTEXT sasl.enabled.mechanisms=PLAIN sasl.mechanism.controller.protocol=PLAIN",
			"listener.name.closed.plain.sasl.jaas.config="+plainModule)
		if err != nil {
			t.Fatal(err)
		}
		defer x.Close()
		var dialed atomic.Int32
		dial := x.Nodes(func(context.Context, string, string) (net.Conn, error) {
			dialed.Add(1)
			mine, theirs := net.Pipe() // nothing reads from theirs, so a login waits
			t.Cleanup(func() { theirs.Close() })
			return mine, nil
		})
		for _, want := range []struct {
			connections int32
			after       time.Duration
		}{{2, openRoute}, {3, 0}} {
			began := time.Now()
			nc, err := dial(t.Context(), "tcp", "two:9092")
			if err != nil {
				t.Fatal(err)
			}
			nc.Close()
			if got := dialed.Load(); got != want.connections || time.Since(began) != want.after {
				t.Errorf("%d connections after %v, want %+v", got, time.Since(began), want)
			}
		}
	})
}

// A node that starts may begin to listen between two attempts. A secured listener would then get
// the attempt without a login, and warn of it.
func TestNoOtherRouteAfterRefusal(t *testing.T) {
	x, _, err := open(t, "", "node.id=1 process.roles=controller controller.listener.names=CLOSED "+
		"listeners=CLOSED://127.0.0.1:2 controller.quorum.voters=1@one:1 listener.security.protocol.map=CLOSED:SASL_PLAINTEXT "+
		"sasl.enabled.mechanisms=PLAIN sasl.mechanism.controller.protocol=PLAIN",
		"listener.name.closed.plain.sasl.jaas.config="+plainModule)
	if err != nil {
		t.Fatal(err)
	}
	defer x.Close()
	var dialed atomic.Int32
	_, err = x.Nodes(func(context.Context, string, string) (net.Conn, error) {
		dialed.Add(1)
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	})(t.Context(), "tcp", "two:9092")
	if !syserr.IsRefused(err) || dialed.Load() != 1 {
		t.Errorf("%d attempts and the error %v, want one that is refused", dialed.Load(), err)
	}
}

// A node connects to the listener that its own settings name, at whatever address of another node
// it knows. Other addresses are tried in each way that the settings have, the secured ones first.
func TestNodes(t *testing.T) {
	img, _, err := controller.Merge(controller.NewImage(), []controller.Record{&controller.RegisterBrokerRecord{BrokerID: 2, Endpoints: []controller.Endpoint{
		{Name: "PLAINTEXT", Host: "two", Port: 9092}, {Name: "SASL_PLAINTEXT", Host: "two", Port: 9093},
	}}}, 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	const plain, secured = "security.inter.broker.protocol=PLAINTEXT ", "security.inter.broker.protocol=SASL_PLAINTEXT "
	const listeners = "sasl.enabled.mechanisms=PLAIN sasl.mechanism.inter.broker.protocol=PLAIN sasl.mechanism.controller.protocol=PLAIN " +
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,OPEN:PLAINTEXT,CLOSED:SASL_PLAINTEXT " +
		"listeners=PLAINTEXT://127.0.0.1:1,SASL_PLAINTEXT://127.0.0.1:2"
	const controllers = ",OPEN://127.0.0.1:3,CLOSED://127.0.0.1:4 node.id=1 process.roles=broker,controller controller.quorum.voters=1@one:4,2@two:9095 "
	errDown := errors.New("down")
	for _, test := range []struct {
		name, sets, address string
		dialed              []string
	}{
		{"a broker's other listener", plain + listeners, "two:9093", []string{"two:9092"}},
		{"after a move", secured + listeners, "two:9092", []string{"two:9093"}},
		{"no broker yet", secured + listeners, "three:9092", []string{"three:9092"}},
		{"a voter", plain + listeners + controllers + "controller.listener.names=CLOSED,OPEN", "two:9095", []string{"two:9095"}},
		{"a voter's old address", secured + listeners + controllers + "controller.listener.names=CLOSED,OPEN", "two:9094", []string{"two:9094", "two:9094", "two:9094"}},
		{"a broker of a cluster with controllers", secured + listeners + controllers + "controller.listener.names=CLOSED,OPEN", "two:9092", []string{"two:9093"}},
	} {
		var modules []string
		for _, name := range []string{"sasl_plaintext", "closed"} {
			modules = append(modules, "listener.name."+name+".plain.sasl.jaas.config="+plainModule)
		}
		x, _, err := open(t, "", test.sets, modules...)
		if err != nil {
			t.Errorf("%s: %v", test.name, err)
			continue
		}
		x.SetMetadata(func() *controller.Image { return img })
		var dialed []string
		_, err = x.Nodes(func(_ context.Context, _, address string) (net.Conn, error) {
			dialed = append(dialed, address)
			return nil, errDown
		})(t.Context(), "tcp", test.address)
		if !errors.Is(err, errDown) || !slices.Equal(dialed, test.dialed) {
			t.Errorf("%s: dialed %v, want %v; error %v", test.name, dialed, test.dialed, err)
		}
		x.Close()
	}
}

// A node tries only credentials that can be right, and plaintext only where it is named.
func TestRoutes(t *testing.T) {
	img, _, err := controller.Merge(controller.NewImage(), []controller.Record{&controller.RegisterBrokerRecord{BrokerID: 2, Endpoints: []controller.Endpoint{
		{Name: "OPEN", Host: "open", Port: 1}, {Name: "BROKERS", Host: "secured", Port: 1, SecurityProtocol: 2},
	}}}, 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	const common = "controller.quorum.voters=1@voter:1 sasl.enabled.mechanisms=PLAIN sasl.mechanism.controller.protocol=PLAIN " +
		"listener.security.protocol.map=OPEN:PLAINTEXT,CLOSED:SASL_PLAINTEXT,BROKERS:SASL_PLAINTEXT "
	const dedicated = "node.id=1 process.roles=controller controller.listener.names=CLOSED listeners=CLOSED://127.0.0.1:1"
	addresses := []string{"voter:1", "open:1", "secured:1", "controller", "broker", "plaintext", "pending", ""}
	for _, test := range []struct {
		sets          string
		want, guessed string // for each address: c for a controller's credentials, b for a broker's, p for plaintext
	}{
		{dedicated, "c p - c - p - c", "c p c c c p c c"},
		{dedicated + " inter.broker.listener.name=OPEN", "c p - c - p - cp", "c p c c cp p cp cp"},
		{dedicated + " security.inter.broker.protocol=PLAINTEXT", "c p - c - p - cp", "c p c c cp p cp cp"},
		{"node.id=1 process.roles=controller controller.listener.names=OPEN listeners=OPEN://127.0.0.1:1", "p p - p - p - p", "p p - p p p p p"},
		{"node.id=3 process.roles=broker controller.listener.names=CLOSED listeners=BROKERS://127.0.0.1:1 " +
			"inter.broker.listener.name=BROKERS sasl.mechanism.inter.broker.protocol=PLAIN", "c b b c b b - cb", "c b b c b b cb cb"},
		{"node.id=3 process.roles=broker controller.listener.names=OPEN listeners=PLAINTEXT://127.0.0.1:1 " +
			"listener.security.protocol.map=OPEN:PLAINTEXT,PLAINTEXT:PLAINTEXT", "p p p p p p p p", "p p p p p p p p"},
	} {
		x, _, err := open(t, "", common+test.sets,
			"listener.name.closed.plain.sasl.jaas.config="+plainModule, "listener.name.brokers.plain.sasl.jaas.config="+plainModule)
		if err != nil {
			t.Fatalf("%s: %v", test.sets, err)
		}
		x.SetMetadata(func() *controller.Image { return img })
		x.SetListenerKinds(func(address string) ListenerKind { return ListenerKind(address) })
		for _, want := range []string{test.want, test.guessed} {
			var got []string
			for _, address := range addresses {
				letters := ""
				for _, r := range x.nodes.routes(address) {
					switch {
					case !r.secured():
						letters += "p"
					case r.client == x.nodes.brokers:
						letters += "b"
					default:
						letters += "c"
					}
				}
				got = append(got, cmp.Or(letters, "-"))
				x.Guess(address)
			}
			if strings.Join(got, " ") != want {
				t.Errorf("%s: the routes to %q are %v, want %s", test.sets, addresses, got, want)
			}
		}
		x.Close()
	}
}

// A replaced broker stays registered at the address of its successor.
func TestLatestRegistrationCounts(t *testing.T) {
	for _, ids := range [][2]int32{{1, 2}, {2, 1}} {
		img := controller.NewImage()
		for i, protocol := range []int16{2, 0} { // SASL_PLAINTEXT, then PLAINTEXT
			var err error
			img, _, err = controller.Merge(img, []controller.Record{&controller.RegisterBrokerRecord{
				BrokerID: ids[i], BrokerEpoch: int64(i + 1),
				Endpoints: []controller.Endpoint{{Name: "INTERNAL", Host: "two", Port: 9092, SecurityProtocol: protocol}},
			}}, int64(i+1), 0)
			if err != nil {
				t.Fatal(err)
			}
		}
		if kind := RegisteredKind(img, "two:9092"); kind != PlaintextListener {
			t.Errorf("brokers %v: the listener's kind is %q", ids, kind)
		}
	}
}
