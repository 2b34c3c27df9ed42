package serde

import (
	"maps"
	"regexp"
	"strings"
)

// The drafts that the library checks. Other drafts differ from them only in what upgradeDraft
// changes.
const (
	draft7    = "http://json-schema.org/draft-07/schema#"
	draft2020 = "https://json-schema.org/draft/2020-12/schema"
)

// upgradeDraft changes a schema of any draft to one of the two drafts above. Without a name, a
// schema has draft 7, as in Confluent's registry.
func upgradeDraft(document any) any {
	root, ok := document.(map[string]any)
	if !ok {
		return document
	}
	name, _ := root["$schema"].(string)
	draft := draft7
	if strings.Contains(name, "2019-09") || strings.Contains(name, "2020-12") {
		draft = draft2020
	}
	upgraded := upgradeKeywords(root).(map[string]any)
	upgraded["$schema"] = draft
	return upgraded
}

// upgradeKeywords changes the keywords of a schema and of the schemas in it.
func upgradeKeywords(value any) any {
	switch value := value.(type) {
	case []any:
		all := make([]any, len(value))
		for i, element := range value {
			all[i] = upgradeKeywords(element)
		}
		return all
	case map[string]any:
		all := make(map[string]any, len(value))
		for name, element := range value {
			switch name {
			case "enum", "const", "default", "examples": // data, and no schemas
				all[name] = element
			default:
				all[name] = upgradeKeywords(element)
			}
		}
		upgradeID(all)
		upgradeLimit(all, "exclusiveMinimum", "minimum")
		upgradeLimit(all, "exclusiveMaximum", "maximum")
		dropPatterns(all)
		return all
	}
	return value
}

// upgradeID renames the id of a schema, which is called id in draft 4.
func upgradeID(node map[string]any) {
	if id, ok := node["id"].(string); ok {
		delete(node, "id")
		if _, exists := node["$id"]; !exists {
			node["$id"] = id
		}
	}
}

// upgradeLimit changes a limit of draft 4, where the word exclusive is true or false.
func upgradeLimit(node map[string]any, exclusive, limit string) {
	isExclusive, ok := node[exclusive].(bool)
	if !ok {
		return
	}
	delete(node, exclusive)
	if value, exists := node[limit]; exists && isExclusive {
		node[exclusive] = value
		delete(node, limit)
	}
}

// dropPatterns removes regular expressions that need backtracking: they can take exponential time,
// and Go has none. Values are then accepted without this check.
func dropPatterns(node map[string]any) {
	if pattern, ok := node["pattern"].(string); ok && !compiles(pattern) {
		delete(node, "pattern")
	}
	if all, ok := node["patternProperties"].(map[string]any); ok {
		maps.DeleteFunc(all, func(pattern string, _ any) bool { return !compiles(pattern) })
	}
}

func compiles(pattern string) bool {
	_, err := regexp.Compile(pattern)
	return err == nil
}
