// Package barnabas is the Go client for Barnabas.
//
// A [Client] connects to gateways, which do the routing and the partitioning. It creates a [Producer], iterates over
// a group ([Client.Consume]) or a topic ([Client.Read]), runs queue workers ([Client.Work]) and exactly-once steps
// ([Client.Transform]), and manages topics. All of these retry and reconnect by themselves, and stop cleanly when
// their context is canceled.
//
// The generated messages and stubs are in barnabas.example/client/barnabas/v1.
package barnabas
