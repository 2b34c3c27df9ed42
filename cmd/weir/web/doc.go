// Package web serves HTTP for a broker or a proxy. It opens the listeners, limits clients, and
// refuses requests that other web pages make through a browser. It does not contain any pages. To
// add a page, add it to the list in cmd/weir/broker_pages.go for a broker, or in cmd/weir/status.go
// for a proxy.
//
// Start with Start in web.go; guard.go has the checks of Host and Origin.
package web
