package api

import "weir/protocol"

// topicPlaces finds the positions of topics in a response. It is an index, because a request may
// name 100,000 topics.
type topicPlaces struct {
	indexes map[topicPlace]int
}

type topicPlace struct {
	name string
	id   protocol.UUID
}

// indexOf returns the position of a topic in a list of n topics. It returns n if the caller has to
// append the topic.
func (p *topicPlaces) indexOf(name string, id [16]byte, n int) int {
	if p.indexes == nil {
		p.indexes = make(map[topicPlace]int)
	}
	key := topicPlace{name, id}
	i, known := p.indexes[key]
	if !known {
		i = n
		p.indexes[key] = n
	}
	return i
}
