// Package tests has the tests of package remote that start a broker. Beside its internal tests, they
// would make Go compile the broker again.
package tests
