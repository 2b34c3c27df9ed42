package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/internal/testkit/testport"
)

// weir proxy check asks the clusters for their brokers, and reports clusters that need the same
// port.
func TestCheckOfPorts(t *testing.T) {
	t.Parallel()
	europe := brokertest.Start(t, brokertest.Set("node.id", "2")).Addr()
	america := brokertest.Start(t, brokertest.Set("node.id", "1")).Addr()
	down := testport.FreeAddress(t)
	port := testport.FreeBase(t, 1, 2, 3, 4)
	config := filepath.Join(t.TempDir(), "proxy.yaml")
	check := func(first, keys string) (int, string, string) {
		t.Helper()
		text := fmt.Sprintf("clusters:\n- {name: europe, upstream: ['%s'], listen: '127.0.0.1:%d'}\n"+
			"- {name: america, upstream: ['%s'], listen: '127.0.0.1:%d'%s}\n", first, port, america, port+1, keys)
		if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return output(nil, "proxy", "check", config)
	}
	code, _, errs := check(europe, "")
	want := fmt.Sprintf(":3: cluster \"america\" is not served: broker 1 would get port %d, which is assigned to broker 2 of "+
		"cluster \"europe\": set base-port: ", port+3)
	proposed := regexp.MustCompile(`base-port: \d+`).FindString(errs)
	if code != 1 || !strings.Contains(errs, want) || proposed == "" {
		t.Fatalf("exit %d, %q", code, errs)
	}
	if code, out, errs := check(europe, ", "+proposed); code != 0 || out != config+": ok\n" || errs != "" {
		t.Errorf("exit %d, %q, %q", code, out, errs)
	}
	code, out, errs := check(down, "")
	if code != 0 || out != config+": ok\n" ||
		!strings.Contains(errs, `:3: cluster "america" is not served until the brokers of cluster "europe" are known`) {
		t.Errorf("exit %d, %q, %q", code, out, errs)
	}
}
