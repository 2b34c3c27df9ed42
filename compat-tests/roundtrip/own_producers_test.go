package roundtrip

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
)

// Every client reads what each of Weir's producers writes by default: a compressible record, and one
// that fits the topic only when compressed.
func TestOwnProducers(t *testing.T) {
	binary, err := compat.Binary()
	check(t, err)
	// Only an ephemeral broker prints all its addresses.
	broker := exec.Command(binary, "broker", "--ephemeral", "--set", noRebalanceDelay, "--set", "rest.listeners=127.0.0.1:0")
	_, err = broker.StdinPipe() // it runs while its input is open
	check(t, err)
	out, err := broker.StdoutPipe()
	check(t, err)
	broker.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
	compat.Begin(t, broker)
	var addresses map[string]string
	check(t, json.NewDecoder(out).Decode(&addresses))
	b, pages, rest := &compat.Broker{Addr: addresses["bootstrap_servers"]}, addresses["console_url"], addresses["rest_url"]
	cluster, err := kadm.NewClient(connect(t, b.Addr)).BrokerMetadata(compat.WaitContext(t))
	check(t, err)
	topic := compat.CreateTopic(t, b, 1, "max.message.bytes=10000")
	run := func(input string, args ...string) {
		cmd := exec.CommandContext(compat.WaitContext(t), binary, append(args, "--bootstrap-server", b.Addr)...)
		cmd.Stdin = strings.NewReader(input)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", cmd, err, out)
		}
	}
	post := func(address, kind, body string) {
		resp, err := http.Post(address, kind, strings.NewReader(body))
		check(t, err)
		defer resp.Body.Close()
		if text, _ := io.ReadAll(resp.Body); resp.StatusCode != http.StatusOK {
			t.Fatalf("POST %s: %s\n%.500s", address, resp.Status, text)
		}
	}
	var want []clients.Record
	for name, produce := range map[string]func(value string){
		"weir produce":           func(v string) { run(v, "produce", topic) },
		"kafka-console-producer": func(v string) { run(v, "kafka-console-producer", "--topic", topic) },
		"form": func(v string) {
			post(pages+"/topics/"+topic+"/produce", "application/x-www-form-urlencoded", url.Values{"value": {v}}.Encode())
		},
		"import": func(v string) {
			post(pages+"/topics/"+topic+"/import?action=write&line=1", "application/x-ndjson", `{"value":`+v+`}`)
		},
		"REST v2": func(v string) {
			post(rest+"/topics/"+topic, "application/vnd.kafka.json.v2+json", `{"records":[{"value":`+v+`}]}`)
		},
		"REST v3": func(v string) {
			post(rest+"/v3/clusters/"+cluster.Cluster+"/topics/"+topic+"/records", "application/json",
				`{"value":{"type":"JSON","data":`+v+`}}`)
		},
		"control API": func(v string) {
			post(addresses["control_url"]+"/records/write", "application/json", `{"topic":"`+topic+`","records":[{"value":`+v+`}]}`)
		},
	} {
		sizes := []int{500, 50_000}
		if name == "kafka-console-producer" {
			sizes = sizes[:1] // it rejects the other, as Kafka's does
		}
		for _, size := range sizes {
			value := fmt.Sprintf(`{"by":%q,"text":%q}`, name, strings.Repeat("x", size))
			produce(value)
			want = append(want, clients.Record{Value: value})
		}
	}
	// Redrive comes last, because kafka-go returns the marker of its transaction as a record.
	deadLetters := compat.CreateTopic(t, b, 1)
	for _, size := range []int{500, 50_000} {
		want = append(want, clients.Record{Value: strings.Repeat("r", size)})
		run(want[len(want)-1].Value, "produce", deadLetters)
	}
	run("", "topics", "redrive", deadLetters, "--to", topic)
	clients.Each(t, func(t *testing.T, c clients.Client) {
		t.Parallel()
		got := c.Consume(t, clients.Target{Bootstrap: b.Addr}, "group-"+c.Name, topic, len(want))
		for i, r := range got[:len(want)] {
			if r.Value != want[i].Value {
				t.Fatalf("record %d is %.60q, which was not written there", i, r.Value)
			}
		}
	})
}
