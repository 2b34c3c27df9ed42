// Package httproute has the routing that the schema registry and the REST proxy share.
package httproute
