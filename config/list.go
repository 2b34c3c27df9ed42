package config

import "strings"

// Append implements APPEND of IncrementalAlterConfigs: it adds the items that current does not have
// yet. If isSet is false, the default counts as current. The error is a *InvalidConfig if the
// setting is unknown, not a List, or a group or client-metrics config.
func Append(scope Scope, name, current string, isSet bool, value string) (string, error) {
	items, err := listParts(scope, name, current, isSet, "APPEND")
	if err != nil {
		return "", err
	}
	return strings.Join(appendNew(items, splitJava(value)), ","), nil
}

// Subtract implements SUBTRACT of IncrementalAlterConfigs: it removes the items of value from
// current and ignores those that current does not have.
func Subtract(scope Scope, name, current string, isSet bool, value string) (string, error) {
	items, err := listParts(scope, name, current, isSet, "SUBTRACT")
	if err != nil {
		return "", err
	}
	gone := map[string]int{} // how often each item is removed
	for _, item := range splitJava(value) {
		gone[item]++
	}
	kept := items[:0]
	for _, item := range items {
		if gone[item] > 0 {
			gone[item]--
		} else {
			kept = append(kept, item)
		}
	}
	return strings.Join(kept, ","), nil
}

// splitJava splits a list like Java, which ignores empty items at the end.
func splitJava(list string) []string {
	if list == "" {
		return []string{""}
	}
	items := strings.Split(list, ",")
	for len(items) > 0 && items[len(items)-1] == "" {
		items = items[:len(items)-1]
	}
	return items
}

func listParts(scope Scope, name, current string, isSet bool, operation string) ([]string, error) {
	s := Lookup(scope, name)
	switch {
	// Kafka's brokers check this before the controller does, with a message of their own.
	case scope == BrokerScope && s == nil:
		return nil, &InvalidConfig{"Unknown config name: " + name}
	case scope == BrokerScope && s.Type != List:
		return nil, &InvalidConfig{"Config value " + strings.ToLower(operation) +
			" is not allowed for config key: " + name}
	// Kafka's controller does not know the types of group and client-metrics configs.
	case s == nil || s.Type != List || scope == ClientMetricsScope || scope == GroupScope:
		return nil, &InvalidConfig{"Can't " + operation + " to key " + name +
			" because its type is not LIST."}
	}
	if !isSet {
		current = s.Default
	}
	var items []string
	for _, item := range strings.Split(current, ",") {
		if item != "" {
			items = append(items, item)
		}
	}
	return items, nil
}

// appendNew appends the items of more that the list does not have yet. A client can send lists of
// 100,000 items, so it does not compare them with each other.
func appendNew(items, more []string) []string {
	known := make(map[string]struct{}, len(items)+len(more))
	for _, item := range items {
		known[item] = struct{}{}
	}
	for _, item := range more {
		if _, ok := known[item]; !ok {
			known[item] = struct{}{}
			items = append(items, item)
		}
	}
	return items
}
