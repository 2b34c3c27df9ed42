package v2

import (
	"context"
	"fmt"
	"regexp"

	"weir/services/rest/consumer"
)

// useInstance calls a function with the instance in the path of a request.
func (a *API) useInstance(
	q *request, do func(ctx context.Context, i *consumer.Instance) error,
) error {
	ctx, cancel := q.limited()
	defer cancel()
	return a.consumers.UseInstance(q.instance(), func(i *consumer.Instance) error { return do(ctx, i) })
}

func (a *API) getSubscription(q *request) (any, error) {
	var topics []string
	err := a.useInstance(q, func(ctx context.Context, i *consumer.Instance) (err error) {
		topics, err = i.Subscription(ctx)
		return err
	})
	return map[string][]string{"topics": topics}, err
}

func (a *API) subscribe(q *request) (any, error) {
	var body struct {
		Topics  []string `json:"topics"`
		Pattern *word    `json:"topic_pattern"`
	}
	if err := q.readBody(&body); err != nil {
		return nil, err
	}
	return nil, a.useInstance(q, func(ctx context.Context, i *consumer.Instance) error {
		switch {
		case len(body.Topics) > 0:
			return i.Subscribe(ctx, body.Topics)
		case body.Topics != nil:
			return i.Unsubscribe(ctx)
		case body.Pattern == nil:
			return nil
		}
		pattern, err := regexp.Compile("^(?:" + string(*body.Pattern) + ")$")
		if err != nil {
			return unprocessable(fmt.Sprintf("topic_pattern %.200s cannot be used: %s",
				*body.Pattern, err))
		}
		return i.SubscribePattern(ctx, pattern)
	})
}

func (a *API) unsubscribe(q *request) (any, error) {
	return nil, a.useInstance(q, func(ctx context.Context, i *consumer.Instance) error {
		return i.Unsubscribe(ctx)
	})
}

// partitionList is a list of partitions in requests and answers.
type partitionList struct {
	Partitions []partitionName `json:"partitions"`
}

type partitionName struct {
	Topic     string `json:"topic"`
	Partition number `json:"partition"`
}

var errNoList = unprocessable("partitions must not be null")

// readPartitions reads a body with partitions.
func (q *request) readPartitions() ([]consumer.Partition, error) {
	var body partitionList
	if err := q.readBody(&body); err != nil {
		return nil, err
	}
	if body.Partitions == nil {
		return nil, errNoList
	}
	all := make([]consumer.Partition, 0, len(body.Partitions))
	for _, p := range body.Partitions {
		one, err := checkPartition(p.Topic, p.Partition)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	return all, nil
}

func checkPartition(topic string, n number) (consumer.Partition, error) {
	if topic == "" || n < 0 || n != number(int32(n)) {
		return consumer.Partition{}, unprocessable(fmt.Sprintf(
			"there is no partition %d of topic %.250q", n, topic))
	}
	return consumer.Partition{Topic: topic, Number: int32(n)}, nil
}

func (a *API) getAssignment(q *request) (any, error) {
	answer := partitionList{[]partitionName{}}
	err := a.useInstance(q, func(ctx context.Context, i *consumer.Instance) error {
		all, err := i.Assignment(ctx)
		for _, p := range all {
			answer.Partitions = append(answer.Partitions,
				partitionName{p.Topic, number(p.Number)})
		}
		return err
	})
	return answer, err
}

func (a *API) assign(q *request) (any, error) {
	partitions, err := q.readPartitions()
	if err != nil {
		return nil, err
	}
	return nil, a.useInstance(q, func(ctx context.Context, i *consumer.Instance) error {
		return i.Assign(ctx, partitions)
	})
}
