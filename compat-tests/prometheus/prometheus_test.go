package prometheus

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

// patience is how long a query may have no data. Some need several scrapes, one a second.
const patience = time.Minute

// freeAddress returns an address that was free when it looked.
func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

// start starts a Prometheus server that scrapes targets, and returns its address.
func start(t *testing.T, targets []string) string {
	t.Helper()
	rules, err := filepath.Abs("../../deploy/grafana/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	dir, at := t.TempDir(), freeAddress(t)
	config := fmt.Sprintf("global: {scrape_interval: 1s, evaluation_interval: 1s}\nrule_files: [%q]\nscrape_configs:\n- job_name: weir\n  static_configs:\n  - targets: [%s]\n",
		rules, strings.Join(targets, ", "))
	file := filepath.Join(dir, "prometheus.yml")
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("prometheus", "--config.file="+file, "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+at)
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = log
	compat.Begin(t, cmd)
	t.Cleanup(func() {
		if text, _ := os.ReadFile(log.Name()); t.Failed() {
			t.Logf("the log of Prometheus:\n%s", text)
		}
		log.Close()
	})
	return "http://" + at
}

// load writes to a topic and reads it as a group until the test ends.
func load(t *testing.T, c compat.Cluster) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(c.Seeds(), ",")...), kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("shop"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 6, 3, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	compat.AwaitTopics(t, client, "orders")
	go func() {
		for t.Context().Err() == nil {
			client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("one")})
		}
	}()
	go func() {
		for t.Context().Err() == nil {
			client.PollFetches(t.Context())
		}
	}()
}

// series returns how many series a query has.
func series(ctx context.Context, at, query string) (int, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, at+"/api/v1/query?query="+url.QueryEscape(query), nil)
	if err != nil {
		return 0, err
	}
	resp, err := http.DefaultClient.Do(q)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	var answer struct {
		Error string
		Data  struct{ Result []any }
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		return 0, err
	}
	if answer.Error != "" {
		return 0, fmt.Errorf("%s", answer.Error)
	}
	return len(answer.Data.Result), nil
}

// queries returns what the panels of the dashboard ask for, with values for its variables.
func queries(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile("../../deploy/grafana/weir.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			out = append(out, strings.NewReplacer("$job", ".*", "$topic", ".*", "$__rate_interval", "10s").Replace(target.Expr))
		}
	}
	return out
}

// names returns the metrics that public dashboards for Kafka use.
func names(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile("../../broker/metrics/testdata/dashboards.txt")
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`(?m)^[a-z]\S+$`).FindAllString(string(text), -1)
}

func TestDashboards(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "1GiB") // the brokers report the holders of their memory only under a limit
	var targets []string
	c := compat.StartCluster(t, compat.ClusterConfig{Brokers: 3, Each: func(int) []string {
		targets = append(targets, freeAddress(t))
		return []string{"http.listeners=HTTP://" + targets[len(targets)-1]}
	}})
	load(t, c)
	at := start(t, targets)
	all := append(queries(t), names(t)...)
	if len(all) < 60 {
		t.Fatalf("only %d queries", len(all))
	}
	all = append(all, "up == 1")
	limit := time.Now().Add(patience)
	for _, query := range all {
		for {
			n, err := series(t.Context(), at, query)
			if n > 0 {
				break
			}
			if time.Now().After(limit) {
				t.Errorf("%s: no data, %v", query, err)
				break
			}
			time.Sleep(100 * time.Millisecond) // Prometheus does not tell when it has scraped
		}
	}
	if n, err := series(t.Context(), at, "up == 1"); n != 3 || err != nil {
		t.Errorf("%d brokers are scraped, want 3: %v", n, err)
	}
	if n, err := series(t.Context(), at, `ALERTS{alertstate="firing"}`); n != 0 || err != nil {
		t.Errorf("%d alerts for a healthy cluster, %v", n, err)
	}
}
