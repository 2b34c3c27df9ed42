package file

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol/record"
	"weir/proxy/filter"
	"weir/security"
	"weir/security/securitytest"
)

// The registry has a private CA, and needs a certificate and a token.
func TestSecuredRegistry(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	cert, key := ca.Issue(t, "registry", "registry.test")
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		switch {
		case q.Header.Get("Authorization") != "Bearer hush":
			w.WriteHeader(http.StatusUnauthorized)
		case q.URL.Path == "/schemas/ids/1":
			fmt.Fprint(w, `{"schema":"\"int\""}`)
		default:
			fmt.Fprint(w, `["t-value"]`)
		}
	}))
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.Listener = tls.NewListener(server.Listener,
		must(must(security.LoadTLS(security.TLSFiles{Cert: cert, Key: key, CA: ca.File})).Server()))
	server.Start()
	defer server.Close()
	t.Setenv("TEST_TOKEN", "hush")
	trust := "registry-tls: {server-name: registry.test, ca: " + ca.File
	mutual := trust + ", cert: " + cert + ", key: " + key + "}"
	for keys, isAccepted := range map[string]bool{
		mutual + ", token: hush":                       true,
		mutual + ", token-env: TEST_TOKEN":             true,
		mutual + ", token-file: " + write(t, "hush\n"): true,
		mutual + ", token: wrong":                      false,
		trust + "}, token: hush":                       false,
		"token: hush":                                  false,
	} {
		keys = "registry: ['https://" + server.Listener.Addr().String() + "'], " + keys
		var log strings.Builder
		f := must(ReadLogged(write(t, oneCluster+"  filters: [{schemas: {topics: [t], "+keys+"}}, "+
			"{mask: {rules: [{topics: [t], remove: [a]}], "+keys+"}}]"), slog.New(slog.NewTextHandler(&log, nil))))
		var b record.Builder
		b.Add(1, nil, []byte{0, 0, 0, 0, 1, 2})
		for {
			x := &filter.Exchange{Context: t.Context(), Version: 12}
			filter.NewChain(f.Clusters[0].Filters[0]).Begin(x)
			resp := must(x.Request(&kmsg.ProduceRequest{Version: 12, Acks: 1, Topics: []kmsg.ProduceRequestTopic{
				{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Bytes()}}}}}))
			if resp != nil && x.Response(resp) == nil &&
				strings.Contains(*resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorMessage, "not responded yet") {
				continue // as a producer does
			}
			if (resp == nil) != isAccepted || strings.Contains(log.String(), `registry failed" filter=schemas`) == isAccepted {
				t.Errorf("%s: response %+v, log %s", keys, resp, &log)
			}
			break
		}
	}
}

func TestRegistryKeyMistakes(t *testing.T) {
	for keys, want := range map[string]string{
		"registry: ['http://a'], registry-tls: {}":                   "registry-tls has no effect on http://a",
		"registry: ['https://a'], registry-tls: ":                    "registry-tls has no value",
		"registry: ['https://a'], registry-tls: {ca: /no}":           "registry-tls: open /no",
		"registry: ['https://a'], user: u, token: t":                 "either a user or a token",
		"registry: ['https://a'], token: '${T}'":                     "use token-file",
		"registry: ['https://a'], token-file: " + write(t, ""):       "is empty",
		"registry: ['https://a'], user: u, password-env: TEST_UNSET": "TEST_UNSET is not set",
	} {
		for _, begin := range []string{"schemas: {topics: [t], ", "mask: {rules: [{topics: [t], remove: [a]}], "} {
			if _, err := Read(write(t, oneCluster+"  filters: [{"+begin+keys+"}}]")); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s%s: %v", begin, keys, err)
			}
		}
	}
}
