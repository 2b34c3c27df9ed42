package proxied

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"testing"

	compat "weir/compat-tests"
)

const (
	sniHost     = "kafka.localhost" // the bootstrap host in mode sni
	envHasHosts = "WEIR_COMPAT_HAS_HOSTS"
)

func TestMain(m *testing.M) {
	if runtime.GOOS == "linux" && os.Getenv(envHasHosts) == "" && !namesResolve() && withHosts("true").Run() == nil {
		cmd := withHosts(os.Args...)
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if err := cmd.Run(); err != nil {
			fmt.Fprintln(os.Stderr, "tests in a mount namespace:", err)
			os.Exit(1)
		}
		return
	}
	compat.Main(m)
}

// namesResolve reports whether the brokers' names in mode sni lead to this machine.
func namesResolve() bool {
	addrs, err := net.DefaultResolver.LookupHost(context.Background(), "b1."+sniHost)
	return err == nil && slices.Contains(addrs, "127.0.0.1")
}

// withHosts returns a command whose private /etc/hosts also has the names of mode sni.
func withHosts(command ...string) *exec.Cmd {
	line := "127.0.0.1 " + sniHost
	for id := 1; id <= maxBrokerID; id++ {
		line += fmt.Sprintf(" b%d.%s", id, sniHost)
	}
	args := []string{"--mount", "--propagation", "private"}
	if os.Geteuid() != 0 {
		args = append(args, "--map-root-user")
	}
	const script = `f=$(mktemp) || exit
		{ cat /etc/hosts; echo; echo "$0"; } >"$f" && mount --bind "$f" /etc/hosts
		status=$?; rm "$f"; [ $status = 0 ] && exec "$@"`
	cmd := exec.Command("unshare", slices.Concat(args, []string{"sh", "-c", script, line}, command)...)
	cmd.Env, cmd.SysProcAttr = append(os.Environ(), envHasHosts+"=1"), compat.DieWithParent()
	return cmd
}
