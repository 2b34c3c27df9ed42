package proxyrun

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/proxy"
	"weir/proxy/file"
)

// A reload that fails for a reason outside the file is tried again. The reason is logged once.
func TestFailedReloadIsTriedAgain(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	config := filepath.Join(t.TempDir(), "proxy.yaml")
	save := func(clusters string) {
		t.Helper()
		if err := os.WriteFile(config, []byte("clusters:\n"+clusters), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const first = "- {name: first, upstream: ['127.0.0.1:1'], listen: '127.0.0.1:0'}\n"
	save(first)
	var text strings.Builder
	log := slog.New(slog.NewTextHandler(&text, nil))
	now, err := file.ReadLogged(config, log)
	if err != nil {
		t.Fatal(err)
	}
	p, err := proxy.Start(proxy.Config{Clusters: now.Clusters})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	r := &runningProxy{
		log: log, proxy: p, pages: &statusPages{log: log}, control: &Control{log: log, proxy: p},
		ports: &rememberedPorts{}, config: config, now: now, seen: now.ReadState(),
	}
	defer func() { r.now.Close() }()
	second := busy.Addr().String()
	save(first + "- {name: second, upstream: ['127.0.0.1:1'], mode: single, listen: '" + second + "'}\n")
	r.reload(false)
	r.failedAt = time.Time{}
	r.reload(false)
	if n := strings.Count(text.String(), "address already in use"); n != 1 {
		t.Errorf("the reason is logged %d times:\n%s", n, text.String())
	}
	busy.Close()
	r.failedAt = time.Time{}
	r.reload(false)
	if !strings.Contains(p.Ready(), "proxy second on "+second) {
		t.Errorf("not served: %s\n%s", p.Ready(), text.String())
	}
}

func TestRejectedReloadKeepsRules(t *testing.T) {
	config := filepath.Join(t.TempDir(), "proxy.yaml")
	save := func(pattern string) {
		text := "clusters: [{upstream: ['127.0.0.1:1'], listen: '127.0.0.1:0', " +
			"filters: [{mask: {rules: [{topics: ['" + pattern + "'], remove: [phone]}]}}]}]"
		if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save("*")
	now, err := file.Read(config)
	if err != nil {
		t.Fatal(err)
	}
	p, err := proxy.Start(proxy.Config{Clusters: now.Clusters})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	log := slog.New(slog.DiscardHandler)
	r := &runningProxy{
		log: log, proxy: p, pages: &statusPages{log: log}, control: &Control{log: log, proxy: p},
		ports: &rememberedPorts{}, config: config, now: now,
	}
	defer func() { r.now.Close() }()
	save(".*")
	if r.reload(true); r.now != now || !strings.Contains(r.failure, "write ['*']") {
		t.Errorf("the file was replaced: %v, the failure is %q", r.now != now, r.failure)
	}
}
