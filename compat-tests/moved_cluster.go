package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

// StartKafkaCluster is like StartCluster, with the given version of Apache Kafka, whatever broker
// is under test.
func StartKafkaCluster(t testing.TB, version string, config ClusterConfig) Cluster {
	t.Helper()
	c, err := newCluster(t.TempDir(), config)
	if err != nil {
		t.Fatal(err)
	}
	return c.StartAsKafka(t, version)
}

// StartAsKafka starts Apache Kafka with the data, settings and ports of a stopped cluster.
func (c Cluster) StartAsKafka(t testing.TB, version string) Cluster {
	t.Helper()
	return c.startAs(t, apacheKafka, append([]string{version}, patientKafka...))
}

// StartAsWeir starts Weir with the data, settings and ports of a stopped cluster.
func (c Cluster) StartAsWeir(t testing.TB) Cluster {
	t.Helper()
	if os.Getenv(envKafka) != "" {
		t.Skip("the test needs Weir, but " + envKafka + " is set")
	}
	return c.startAs(t, ownBinary, nil)
}

// patientKafka has the settings with which several nodes of Kafka start on a busy machine.
var patientKafka = []string{
	"KAFKA_OPTS=-XX:TieredStopAtLevel=1",
	"controller.quorum.fetch.timeout.ms=10000", "controller.quorum.election.timeout.ms=5000",
	"controller.quorum.request.timeout.ms=10000", "initial.broker.registration.timeout.ms=240000",
}

// startAs starts the nodes as another kind of broker. Their settings begin with first.
func (c Cluster) startAs(t testing.TB, kind kind, first []string) Cluster {
	t.Helper()
	var next Cluster
	for _, was := range c {
		settings := was.settings
		if was.IsKafka() { // the version comes first
			settings = slices.DeleteFunc(slices.Clone(settings[1:]), func(s string) bool {
				return slices.Contains(patientKafka, s)
			})
		}
		b := &Broker{Addr: was.Addr, control: was.control, dir: was.dir, kind: kind}
		b.settings = slices.Concat(first, settings)
		b.stopAtEndOf(t)
		next = append(next, b)
	}
	if err := next.run(); err != nil {
		t.Fatal(err)
	}
	return next
}

// CopyData returns a stopped cluster that has a copy of the data of this stopped cluster.
func (c Cluster) CopyData(t testing.TB) Cluster {
	t.Helper()
	next := c.withoutData(t)
	for i, b := range c {
		// cp keeps the holes in Kafka's indexes.
		if out, err := exec.Command("cp", "-a", b.DataDir(), next[i].DataDir()).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	return next
}

// Export returns a stopped cluster that has what weir export writes for each node. The last node
// must be the node that was stopped last.
func (c Cluster) Export(t testing.TB) Cluster {
	t.Helper()
	next := c.withoutData(t)
	var flags []string
	for i, b := range slices.Backward(c) {
		b.exportTo(t, next[i].DataDir(), flags...)
		flags = []string{"--metadata", filepath.Join(next[len(c)-1].DataDir(), "__cluster_metadata-0")}
	}
	return next
}

// withoutData returns a stopped cluster with the same settings and ports, in new directories.
func (c Cluster) withoutData(t testing.TB) (next Cluster) {
	for _, b := range c {
		next = append(next, &Broker{
			Addr:     b.Addr,
			control:  b.control,
			dir:      t.TempDir(),
			kind:     b.kind,
			settings: b.settings,
		})
	}
	return next
}
