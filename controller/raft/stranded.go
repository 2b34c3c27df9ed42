package raft

import (
	"strings"
	"time"

	"weir/controller"
	"weir/internal/report/offline"
)

// strandedDelay is how long partitions must stay stranded before that is logged. An election can need
// further heartbeats, and a starting node passes through old metadata.
const strandedDelay = 5 * time.Second

// strandedHint is a line of the log. It is zero if no partition is stranded.
type strandedHint struct{ text, command string }

func (n *Node) strandedHintOf(img *controller.Image) strandedHint {
	if partitions, _ := img.Stranded(); partitions == 0 {
		return strandedHint{}
	}
	d := img.WithPolicy(img.DiagnoseOffline(), n.cfg.Settings.Static)
	return strandedHint{d.Summary() + " " + strings.Join(d.Remedies(), " "), offline.Command(brokerAddress(img))}
}

// logStranded logs what stranded partitions wait for, whenever a change of the brokers has changed that.
// Every node does so, because an operator reads the log of the broker that a client complains about.
func (n *Node) logStranded(brokersChanged <-chan *controller.Image) {
	var seen strandedHint
	var settled <-chan time.Time
	for {
		var img *controller.Image
		isSettled := false
		select {
		case <-n.closing:
			return
		case img = <-brokersChanged:
		case <-settled:
			img, isSettled = n.Image(), true
		}
		switch hint := n.strandedHintOf(img); {
		case hint != seen:
			seen, settled = hint, time.After(strandedDelay)
		case isSettled && hint.text != "":
			_, topic := img.Stranded()
			n.cfg.Logger.Error(hint.text, "command", hint.command, "topic", topic)
		}
	}
}
