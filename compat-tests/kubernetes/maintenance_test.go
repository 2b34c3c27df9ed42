package kubernetes

import (
	"crypto/tls"
	"strings"
	"sync"
	"testing"
)

// secured are values that need createSecrets.
const secured = `
tls: {enabled: true, existingSecret: certificate}
sasl: {enabled: true, existingSecret: passwords}
`

// createSecrets returns the TLS configuration of a client. The password is awkward.
func (c *cluster) createSecrets() *tls.Config {
	pool, certificate, key := newCertificate(c.t, append([]string{"localhost"}, podNames...)...)
	c.secrets = map[string]map[string]string{
		"certificate": {"ca.crt": certificate, "tls.crt": certificate, "tls.key": key},
		"passwords":   {"password": awkward},
	}
	own, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	if err != nil {
		c.t.Fatal(err)
	}
	return &tls.Config{RootCAs: pool, ServerName: "localhost", Certificates: []tls.Certificate{own}}
}

// enterMaintenance applies values, and restarts pods into maintenance mode.
func (c *cluster) enterMaintenance(values string, ordinals ...int) {
	c.t.Helper()
	c.manifest = render(c.t, values)
	for _, n := range ordinals {
		c.stopPod(n)
		c.startPod(n)
		c.awaitLog(c.pods[n], "maintenance mode", 1)
	}
}

func (c *cluster) leaveMaintenance(values string, ordinals ...int) {
	c.t.Helper()
	c.manifest = render(c.t, values)
	for _, n := range ordinals {
		c.stopPod(n)
	}
	c.start(ordinals...)
}

// TestMaintenance follows docs/operate/kubernetes.md: it checks and backs up one pod at a time, restores the
// backups, and then recovers from the loss of two volumes.
func TestMaintenance(t *testing.T) {
	for name, values := range map[string]string{"seeds": "seedCount: 3\n", "secured": secured + "racks: [a, b, c]\n"} {
		t.Run(name, func(t *testing.T) {
			values += "replicaCount: 3\nconfig: {" + anyDisk + "}\n"
			c := newCluster(t, render(t, values))
			c.createSecrets()
			produce := func(value string) { c.exec(0, "sh", "-c", "echo "+value+" | weir produce orders") }
			check := func(want string) {
				t.Helper()
				c.exec(0, "weir", "cluster", "status", "--wait=1m")
				if got := strings.Fields(c.exec(0, "sh", "-c", "weir consume orders 2>/dev/null")); strings.Join(got, " ") != want {
					t.Fatalf("the records are %q, want %q", got, want)
				}
			}
			c.start(0, 1, 2)
			c.exec(0, "weir", "topics", "create", "orders", "--partitions=1", "--replicas=3")
			for n, number := range []string{"0", "1", "2"} {
				produce(number)
				c.enterMaintenance(values+"maintenance: ["+number+"]", n)
				c.exec(n, "weir", "check", "/mnt/data")
				c.exec(n, "cp", "-a", "/mnt/data", "/mnt/backup")
				c.leaveMaintenance(values, n)
			}
			produce("lost")

			c.enterMaintenance(values+"maintenance: true", 0, 1, 2)
			var commands sync.WaitGroup
			for n, flags := range []string{"--restore --yes", "--standby", "--standby"} {
				commands.Go(func() {
					if _, err := c.tryExec(n, "sh", "-ec", "rm -r /mnt/data; mv /mnt/backup /mnt/data; weir cluster recover "+flags); err != nil {
						t.Error(err)
					}
				})
			}
			commands.Wait()
			c.leaveMaintenance(values, 0, 1, 2)
			produce("restored")
			check("0 1 2 restored")

			c.enterMaintenance(values+"maintenance: true", 0, 1, 2)
			for _, n := range []int{0, 1} {
				c.exec(n, "find", "/mnt/data", "-mindepth", "1", "-delete")
			}
			c.exec(2, "weir", "cluster", "recover", "--yes")
			c.leaveMaintenance(values, 0, 1, 2)
			c.exec(0, "weir", "cluster", "balance")
			produce("recovered")
			check("0 1 2 restored recovered")
		})
	}
}
