package main

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// TestRegistry registers a schema at a registry in a process of its own, and finds it at the next.
func TestRegistry(t *testing.T) {
	t.Parallel()
	_, ready, _ := start(t, t.TempDir())
	broker := regexp.MustCompile(`PLAINTEXT://([^,]+)`).FindStringSubmatch(ready)[1]
	for range 2 {
		url, stop := startRegistryProcess(t, broker)
		checkRegistration(t, url)
		stop()
	}
}

// TestRegistryRefusesSettings checks that weir registry does not serve clients without the
// protection that its settings ask for.
func TestRegistryRefusesSettings(t *testing.T) {
	for set, want := range map[string]string{
		"confluent.schema.registry.authorizer.class=x": "is not supported",
		"authentication.method=BASIC":                  "authentication.realm is not set",
		"authentication.method=BEARER":                 "not supported",
		"listeners=https://127.0.0.1:0":                "ssl.keystore.location",
	} {
		code, _, errs := output(nil, "registry", "--set", set)
		if code != 1 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit %d: %s", set, code, errs)
		}
	}
}

// TestRegistryOfBroker starts the registry in the process of a broker, and stops both.
func TestRegistryOfBroker(t *testing.T) {
	t.Parallel()
	url, _, stop := startBrokerWithRegistry(t)
	checkRegistration(t, url)
	stop()
}

// startBrokerWithRegistry starts a broker with a schema registry, and returns the registry's
// address.
func startBrokerWithRegistry(t *testing.T, settings ...string) (url, broker string, stop func()) {
	t.Helper()
	args := []string{"broker"}
	for _, setting := range append([]string{
		"listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + t.TempDir(), "http.listeners=",
		"schema.registry.listeners=127.0.0.1:0",
	}, settings...) {
		args = append(args, "--set", setting)
	}
	c := command(t, args...)
	log, err := c.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	listens := regexp.MustCompile(`the schema registry is listening" address=(https?://\S+)`)
	lines := bufio.NewScanner(log)
	all := ""
	for url == "" && lines.Scan() {
		all += lines.Text() + "\n"
		if m := listens.FindStringSubmatch(lines.Text()); m != nil {
			url = m[1]
		}
	}
	if url == "" {
		t.Fatalf("the broker has no registry:\n%s", all)
	}
	ready, err := bufio.NewReader(out).ReadString('\n')
	address := regexp.MustCompile(`://([^,]+)`).FindStringSubmatch(ready)
	if address == nil {
		t.Fatalf("the broker is not ready: %q, %v", ready, err)
	}
	ended := make(chan struct{})
	go func() { // the broker must not wait for a reader of its log
		defer close(ended)
		for lines.Scan() {
		}
	}()
	return url, address[1], func() {
		if err := c.Process.Signal(os.Interrupt); err != nil {
			t.Fatal(err)
		}
		<-ended
		if err := c.Wait(); err != nil {
			t.Errorf("the broker ended with %v", err)
		}
	}
}

// plainUsers are settings for a broker whose clients log in with a password. Only admin may do
// everything.
var plainUsers = []string{
	"listeners=SASL_PLAINTEXT://127.0.0.1:0",
	"security.inter.broker.protocol=SASL_PLAINTEXT",
	"sasl.enabled.mechanisms=PLAIN",
	"sasl.mechanism.inter.broker.protocol=PLAIN",
	"listener.name.sasl_plaintext.plain.sasl.jaas.config=" +
		"org.apache.kafka.common.security.plain.PlainLoginModule required " +
		`username="admin" password="a" user_admin="a" user_bob="b";`,
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"super.users=User:admin",
	"connection.failed.authentication.delay.ms=0",
}

// TestRegistryOfSecuredBroker uses the registry as users of the broker.
func TestRegistryOfSecuredBroker(t *testing.T) {
	t.Parallel()
	url, broker, stop := startBrokerWithRegistry(t, plainUsers...)
	checkUsers(t, url+"/subjects/t-key/versions", []userRequest{
		{"", "", "POST", 401, "40101"},
		{"admin", "wrong", "POST", 401, "40101"},
		{"bob", "b", "POST", 403, "denied operation WRITE on subject t-key"},
		{"admin", "a", "POST", 200, `{"id":1}`},
		{"bob", "b", "GET", 403, "denied operation READ on subject t-key"},
		{"admin", "a", "GET", 200, "[1]"},
	})
	checkValidation(t, broker)
	stop()
}

// userRequest is a request of a user, with the status and a part of the answer.
type userRequest struct {
	user, password, method string
	want                   int
	contains               string
}

// checkUsers reads and registers versions of a subject as several users.
func checkUsers(t *testing.T, url string, requests []userRequest) {
	t.Helper()
	for _, x := range requests {
		q, err := http.NewRequest(x.method, url, strings.NewReader(`{"schema":"\"string\""}`))
		if err != nil {
			t.Fatal(err)
		}
		if x.user != "" {
			q.SetBasicAuth(x.user, x.password)
		}
		resp, err := http.DefaultClient.Do(q)
		if err != nil {
			t.Fatal(err)
		}
		answer, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != x.want || !strings.Contains(string(answer), x.contains) {
			t.Errorf("%s as %s: got %d %s, %v, want %d %s", x.method, x.user, resp.StatusCode, answer,
				err, x.want, x.contains)
		}
	}
}

// checkValidation writes records to a topic whose records need the schema of the subject t-key. So
// the broker has to ask its registry, which demands a login.
func checkValidation(t *testing.T, broker string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(broker),
		kgo.SASL(plain.Auth{User: "admin", Pass: "a"}.AsMechanism()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	yes := "true"
	strategy := "io.confluent.kafka.serializers.subject.TopicNameStrategy"
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, map[string]*string{
		"confluent.key.schema.validation": &yes, "confluent.key.subject.name.strategy": &strategy,
	}, "t"); err != nil {
		t.Fatal(err)
	}
	for id, valid := range map[byte]bool{1: true, 9: false} {
		record := &kgo.Record{Topic: "t", Key: []byte{0, 0, 0, 0, id, 2, 'x'}}
		if err := client.ProduceSync(t.Context(), record).FirstErr(); (err == nil) != valid {
			t.Errorf("a record with schema %d: %v", id, err)
		}
	}
}

// checkRegistration registers a schema two times.
func checkRegistration(t *testing.T, url string) {
	t.Helper()
	for range 2 {
		resp, err := http.Post(url+"/subjects/orders-value/versions", "application/json",
			strings.NewReader(`{"schema":"\"string\""}`))
		if err != nil {
			t.Fatal(err)
		}
		answer, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if got := strings.TrimSpace(string(answer)); err != nil || got != `{"id":1}` {
			t.Errorf("%v: %s", err, got)
		}
	}
}

// startRegistryProcess runs weir registry, and returns its address.
func startRegistryProcess(t *testing.T, broker string, sets ...string) (url string, stop func()) {
	t.Helper()
	args := []string{"registry", "-b", broker, "--listen", "127.0.0.1:0"}
	for _, set := range sets {
		args = append(args, "--set", set)
	}
	c := command(t, args...)
	c.Stderr = os.Stderr
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	address := regexp.MustCompile(`http://\S+`).FindString(line)
	if err != nil || address == "" {
		t.Fatalf("first line %q: %v", line, err)
	}
	return address, func() {
		if err := c.Process.Signal(os.Interrupt); err != nil {
			t.Error(err)
		}
		_ = c.Wait() // a command that Ctrl-C ends has the exit code 130
	}
}
