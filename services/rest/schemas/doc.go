// Package schemas is the REST proxy's client of a schema registry. It finds and registers schemas,
// and converts between JSON and the data of records that have a schema.
//
// Start with Client in client.go. schema.go has the conversions.
package schemas
