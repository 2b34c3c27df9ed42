//go:build unix

package main

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testwait"
)

// ownProducers returns each way in which Weir produces for a user. The values are JSON.
func ownProducers(b *securedBroker, user string) map[string]func(t *testing.T, topic string, values []string) {
	v, pages, rest := b.visitor(user), b.addresses["console_url"], b.addresses["rest_url"]
	cluster := must(b.BrokerMetadata(b.t.Context())).Cluster
	join := func(values []string, format, separator string) string {
		var all []string
		for _, value := range values {
			all = append(all, fmt.Sprintf(format, value))
		}
		return strings.Join(all, separator)
	}
	post := func(t *testing.T, url, body string) {
		if status, text := v.do("POST", url, body); status >= 400 {
			t.Logf("status %d: %.500s", status, text)
		}
	}
	return map[string]func(*testing.T, string, []string){
		"command": func(t *testing.T, topic string, values []string) {
			file := filepath.Join(t.TempDir(), "client.properties")
			if err := os.WriteFile(file, fmt.Appendf(nil, "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nssl.truststore.type=PEM\n"+
				"ssl.truststore.location=%s\nssl.endpoint.identification.algorithm=\nsasl.jaas.config="+
				"org.apache.kafka.common.security.plain.PlainLoginModule required username=%q password=%q;\n",
				b.ca.File, user, anyPassword), 0o600); err != nil {
				t.Fatal(err)
			}
			var out bytes.Buffer
			run([]string{"produce", topic, "-b", b.addresses["bootstrap_servers"], "--command-config", file},
				process{in: strings.NewReader(strings.Join(values, "\n")), out: &out, err: &out})
			t.Log(out.String())
		},
		"form": func(t *testing.T, topic string, values []string) {
			for _, value := range values {
				post(t, pages+"/topics/"+topic+"/produce", url.Values{"value": {value}}.Encode())
			}
		},
		"import": func(t *testing.T, topic string, values []string) {
			post(t, pages+"/topics/"+topic+"/import?action=write&line=1", join(values, `{"value":%s}`, "\n"))
		},
		"v2": func(t *testing.T, topic string, values []string) {
			post(t, rest+"/topics/"+topic, `{"records":[`+join(values, `{"value":%s}`, ",")+"]}")
		},
		"v3": func(t *testing.T, topic string, values []string) {
			post(t, rest+"/v3/clusters/"+cluster+"/topics/"+topic+"/records", join(values, `{"value":{"type":"JSON","data":%s}}`, "\n"))
		},
		"control": func(t *testing.T, topic string, values []string) {
			post(t, b.addresses["control_url"]+"/records/write", `{"topic":"`+topic+`","records":[`+join(values, `{"value":%s}`, ",")+"]}")
		},
	}
}

// Each producer compresses only a record that would not fit otherwise, with gzip, and keeps the order.
// It needs no permission to read the topic's limit.
func TestOwnProducersCompressOnlyToFit(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t, demands{password: true}, plainLogin+` user_writer="password";`)
	must(b.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:writer").Topics("*").Operations(kadm.OpWrite).
		ResourcePatternType(kadm.ACLPatternLiteral)))
	text := func(size int) string { return `{"text":"` + strings.Repeat("x", size) + `"}` }
	noise := make([]byte, 15_000)
	must(rand.NewChaCha8([32]byte{}).Read(noise))
	incompressible := `{"text":"` + hex.EncodeToString(noise) + `"}`
	var many []string
	for i := range 400 {
		many = append(many, text(500+i))
	}
	for _, user := range []string{"admin", "writer"} {
		for name, produce := range ownProducers(b, user) {
			if name == "control" && user != "admin" {
				continue // the control API is for administrators
			}
			for i, c := range []struct {
				limit  string
				values []string
				want   string // the codec of each record: 0 is none, and 1 is gzip
				only   []string
			}{
				{limit: "1048588", values: []string{text(200), text(100_000)}, want: "00"},
				{limit: "10000", values: []string{text(200), text(50_000), text(5000), text(60_000), text(300)}, want: "01010"},
				{limit: "10000", values: []string{incompressible}},
				{limit: "1048588", values: []string{text(200), text(2 << 20), text(300)}, want: "010",
					only: []string{"command", "form", "import", "control"}}, // REST has max.request.size
				{limit: "10000", values: many, want: strings.Repeat("0", len(many)),
					only: []string{"command-admin", "v2-admin", "v3-admin", "import", "control"}},
				{limit: "100000", values: many, want: strings.Repeat("0", len(many)), only: []string{"command", "v2", "v3"}},
			} {
				if c.only != nil && !slices.Contains(c.only, name) && !slices.Contains(c.only, name+"-"+user) {
					continue
				}
				topic := fmt.Sprint(name, "-", user, "-", i)
				t.Run(topic, func(t *testing.T) {
					ctx := testwait.Context(t)
					must(b.CreateTopic(ctx, 1, 1, map[string]*string{"max.message.bytes": &c.limit}, topic))
					produce(t, topic, c.values)
					if end := must(b.ListEndOffsets(ctx, topic))[topic][0].Offset; int(end) != len(c.want) {
						t.Fatalf("%d records were written, want %d", end, len(c.want))
					}
					reader, codecs := b.client(kgo.ConsumeTopics(topic)), ""
					defer reader.Close()
					for len(codecs) < len(c.want) && ctx.Err() == nil {
						for _, r := range reader.PollFetches(ctx).Records() {
							if codecs += fmt.Sprint(r.Attrs.CompressionType()); string(r.Value) != c.values[r.Offset] {
								t.Errorf("offset %d has a value of %d bytes, want %d", r.Offset, len(r.Value), len(c.values[r.Offset]))
							}
						}
					}
					if codecs != c.want {
						t.Errorf("the codecs are %s, want %s", codecs, c.want)
					}
				})
			}
		}
	}
}
