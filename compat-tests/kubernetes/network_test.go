package kubernetes

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// podNetwork is the network of the pods: a bridge in a network namespace of its own. The test
// itself is the first host of the network. A bridge in the namespace of the test would not do,
// because the host's firewall could drop its frames.
type podNetwork struct {
	t      testing.TB
	name   string // of the bridge's namespace, and the beginning of all other names
	next   netip.Addr
	own    netip.Addr // the address of the test
	length int        // of the network's prefix
}

func newPodNetwork(t testing.TB) *podNetwork {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root for network namespaces")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		t.Fatalf("needs ip (Debian: iproute2): %v", err)
	}
	id := os.Getpid()
	// 198.18.0.0/15 is reserved for tests of networks.
	first := netip.AddrFrom4([4]byte{198, 19, byte(id % 250), 1})
	n := &podNetwork{t: t, name: fmt.Sprintf("pods%d", id), own: first, next: first.Next(), length: 24}
	n.addNamespace(n.name)
	n.run("ip -n %s link add br0 type bridge", n.name)
	n.run("ip -n %s link set br0 up", n.name)
	n.run("ip link add %s type veth peer name host netns %s", n.name, n.name)
	// The kernel removes a namespace's links in the background, too late for the next test.
	t.Cleanup(func() { n.run("ip link del %s", n.name) })
	n.run("ip -n %s link set host master br0 up", n.name)
	n.run("ip addr add %s/%d dev %s", n.own, n.length, n.name)
	n.run("ip link set %s up", n.name)
	return n
}

// addPod creates the network namespace of a new pod. As in Kubernetes, no address is used twice.
func (n *podNetwork) addPod() (namespace string, address netip.Addr) {
	n.t.Helper()
	address = n.next
	n.next = address.Next()
	last := address.As4()[3]
	namespace = fmt.Sprintf("%s-%d", n.name, last)
	n.addNamespace(namespace)
	n.run("ip -n %s link add eth0 type veth peer name pod%d netns %s", namespace, last, n.name)
	n.run("ip -n %s link set pod%d master br0 up", n.name, last)
	n.run("ip -n %s addr add %s/%d dev eth0", namespace, address, n.length)
	n.run("ip -n %s link set eth0 up", namespace)
	return namespace, address
}

// addNamespace creates a network namespace for the time of the test.
func (n *podNetwork) addNamespace(name string) {
	n.t.Helper()
	n.run("ip netns add %s", name)
	n.t.Cleanup(func() { n.run("ip netns del %s", name) })
	n.run("ip -n %s link set lo up", name)
}

// run runs a command whose arguments have no spaces.
func (n *podNetwork) run(format string, args ...any) {
	n.t.Helper()
	command := strings.Fields(fmt.Sprintf(format, args...))
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		n.t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, out)
	}
}
