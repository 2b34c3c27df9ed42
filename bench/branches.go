package main

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kgo"
)

const branchWork = "a branch of 10,000 partitions"

// wholeBranch measures one consumer that reads a record from each of 1,000 partitions, and then of
// 10,000, in a new branch.
func (s *suite) wholeBranch() error {
	return s.compareSizes(branchWork, 1000, func(source *broker, n int) (result, error) {
		topics := numberedNames("branched-%03d", max(1, n/perTopic))
		each := min(n, perTopic)
		for _, topic := range topics {
			if err := createTopic(source, topic, each); err != nil {
				return nil, err
			}
		}
		if err := writeEach(source, topics, each); err != nil {
			return nil, err
		}
		branch, err := s.placeBranch(source)
		if err != nil {
			return nil, err
		}
		defer s.discard(branch)
		if err := branch.start(); err != nil {
			return nil, err
		}
		if err := awaitReady(branch, "", 0); err != nil {
			return nil, err
		}
		return readEach(branch, topics, len(topics)*each)
	})
}

// placeBranch returns a branch that has not been started. It runs the program of its source.
func (s *suite) placeBranch(source *broker) (*broker, error) {
	b, err := placeBroker("branch", s.dir)
	if err != nil {
		return nil, err
	}
	b.args = []string{source.cmd.Path, "branch", source.addr(), "--set", "http.listeners=",
		"--set", "listeners=PLAINTEXT://" + b.addr(), "--set", "log.dirs=" + filepath.Join(b.dir, "data")}
	return b, nil
}

// readEach reads topics with n partitions, which have one record each.
func readEach(b system, topics []string, n int) (result, error) {
	m, err := beginMeasurement(b)
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(append(b.options(), kgo.ConsumeTopics(topics...),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	for got := 0; got < n; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("consume, after %d of %d records: %w", got, n, err)
		}
		got += fetches.NumRecords()
	}
	cpu, err := b.cpu()
	return result{"CPU us each": (cpu - m.cpu) / float64(n) * 1e6}, err
}
