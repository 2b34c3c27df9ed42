// Package validate checks the schema ids in records: whether a schema registry knows the id at the
// beginning of a key or a value, and has the schema under the right subject. It does not look at
// the data after the id.
//
// A broker does this for topics with the setting confluent.value.schema.validation, and the proxy
// with its filter schemas. Start with Check in check.go. Package lookup asks the registry.
package validate
