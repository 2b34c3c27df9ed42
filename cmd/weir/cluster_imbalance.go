package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"weir/client"
	"weir/client/rebalance"
)

// imbalanceTimeout limits what the imbalance adds to weir cluster status, which must respond while
// brokers do not.
const imbalanceTimeout = 5 * time.Second

// readImbalance returns the part of weir cluster status that is about balancing.
func readImbalance(ctx context.Context, settings client.Properties) *rebalance.Imbalance {
	c, err := client.New(settings, "weir", io.Discard)
	if err != nil {
		return &rebalance.Imbalance{Error: err.Error()}
	}
	defer c.Close()
	ctx, cancel := c.WithTimeout(ctx, imbalanceTimeout)
	defer cancel()
	layout, err := rebalance.Read(ctx, c)
	if err != nil {
		return &rebalance.Imbalance{Error: err.Error()}
	}
	return layout.Imbalance()
}

func printImbalance(out io.Writer, imbalance *rebalance.Imbalance, server string) (err error) {
	if notes := imbalance.Notes(" --bootstrap-server " + server); len(notes) > 0 {
		_, err = fmt.Fprintf(out, "\n%s\n", strings.Join(notes, "\n"))
	}
	return err
}
