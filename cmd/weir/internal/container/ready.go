package container

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"weir/config"
	"weir/internal/net/zookeeper"
)

// moment says when a launcher's line is printed.
type moment int

const (
	nodeReady       moment = iota
	brokerReady            // only with the broker role
	embeddedReady          // only with a ZooKeeper in the same container
	embeddedSettled        // settleDelay after that
	serviceReady           // of a schema registry or REST proxy without a broker
)

// settleDelay is the time after which Kafka's controller logs its first check of the leaders. The
// launcher relies on it, instead of waiting for its own command.
const settleDelay = 5 * time.Second

func announce(w io.Writer, now moment, node int32) {
	for _, l := range Launchers {
		if l.when == now {
			fmt.Fprintln(w, strings.ReplaceAll(l.Line, "{id}", strconv.Itoa(int(node))))
		}
	}
}

// Announce writes the lines of Kafka and Redpanda that launchers wait for. Call it when clients can
// connect.
func Announce(w io.Writer, node int32, broker bool) {
	if broker {
		announce(w, brokerReady, node)
	}
	announce(w, nodeReady, node)
}

// AnnounceEmbedded follows Announce, for launchers that start ZooKeeper in the broker's container. It
// writes its last line in the background.
func AnnounceEmbedded(w io.Writer, environ []string, s *config.Static) {
	if IsContainer(environ) && zookeeper.ParseAddress(s.ZooKeeper().Connect).IsLoopback() {
		announce(w, embeddedReady, 0)
		time.AfterFunc(settleDelay, func() { announce(w, embeddedSettled, 0) })
	}
}

// AnnounceService writes the line of Confluent's schema registry and REST proxy that launchers wait for.
func AnnounceService(w io.Writer) { announce(w, serviceReady, 0) }
