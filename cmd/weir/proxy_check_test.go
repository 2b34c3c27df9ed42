package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/internal/testport"
)

// weir proxy check --from shows what clients are told, and which addresses do not answer.
func TestCheckOfClientAddresses(t *testing.T) {
	t.Parallel()
	broker := brokertest.Start(t, brokertest.Set("node.id", "7")).Addr()
	forwarded, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer forwarded.Close()
	down := testport.FreeAddress(t)
	base := testport.FreeBase(t, 7)
	config := filepath.Join(t.TempDir(), "proxy.yaml")
	text := fmt.Sprintf("clusters:\n- {name: shop, upstream: ['%s'], listen: '127.0.0.1:19092', advertise: '%s', "+
		"advertise-brokers: '127.0.0.1:%d+$id'}\n- {name: bills, upstream: ['%s'], mode: single, listen: '127.0.0.1:19392', "+
		"advertise: '%s'}\n", broker, forwarded.Addr(), base, broker, down)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	code, out, errs := output(nil, "proxy", "check", config, "--from", "127.0.0.1")
	want := fmt.Sprintf("shop:\n  bootstrap  %s\n  broker 7   127.0.0.1:%d\nbills:\n  bootstrap    %s\n  all brokers  %s\n%s: ok\n",
		forwarded.Addr(), base+7, down, down, config)
	if code != 0 || out != want {
		t.Errorf("exit %d, got\n%s\nwant\n%s", code, out, want)
	}
	for _, expected := range []string{fmt.Sprintf("cluster shop: no response from 127.0.0.1:%d (", base+7), "cluster bills: no response from " + down} {
		if !strings.Contains(errs, expected) || strings.Contains(errs, forwarded.Addr().String()) {
			t.Errorf("%q misses %q", errs, expected)
		}
	}
	if code, _, errs := output(nil, "proxy", "check", config, "--from", "127.0.0.1:9092"); code != 1 || !strings.Contains(errs, "without a port") {
		t.Errorf("exit %d, %s", code, errs)
	}
}
