package v3

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// newServer starts the API for a new cluster of one broker.
func newServer(t testing.TB, settings ...brokertest.Option) (url string) {
	t.Helper()
	b := brokertest.Start(t, settings...)
	return serve(t, Config{Client: []kgo.Opt{kgo.SeedBrokers(b.Addr())}})
}

// serve starts the API until the test ends.
func serve(t testing.TB, c Config) (url string) {
	t.Helper()
	c.Log = slog.New(slog.DiscardHandler)
	a, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	return serveAPI(t, a)
}

func serveAPI(t testing.TB, a *API) (url string) {
	server := httptest.NewServer(a)
	t.Cleanup(func() {
		server.Close()
		a.Close()
	})
	return server.URL
}

// readJSON sends a request, checks its status, and decodes the answer.
func readJSON(t testing.TB, method, url, body string, status int, into any) {
	t.Helper()
	q, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	q.Header.Set("Content-Type", jsonType)
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != status {
		t.Errorf("%s %s answers %s, want %d", method, url, resp.Status, status)
	}
	if err := json.NewDecoder(resp.Body).Decode(into); err != nil {
		t.Fatal(err)
	}
}

// TestLinks follows the links from the list of clusters to a replica of a topic.
func TestLinks(t *testing.T) {
	url := newServer(t)
	var clusters list[clusterResource]
	readJSON(t, "GET", url+"/v3/clusters/", "", http.StatusOK, &clusters)
	var topic topicResource
	readJSON(t, "POST", clusters.Data[0].Topics.Related,
		`{"topic_name": "t", "partitions_count": 2}`, http.StatusCreated, &topic)
	var partitions list[partitionResource]
	readJSON(t, "GET", topic.Partitions.Related, "", http.StatusOK, &partitions)
	if len(partitions.Data) != 2 {
		t.Fatalf("the topic has %d partitions, want 2", len(partitions.Data))
	}
	var replicas list[replicaResource]
	readJSON(t, "GET", partitions.Data[1].Replicas.Related, "", http.StatusOK, &replicas)
	if len(replicas.Data) != 1 || !replicas.Data[0].Leads || replicas.Data[0].Partition != 1 {
		t.Errorf("the replicas are %+v", replicas.Data)
	}
}
