// The test server's reset.

package barnabas_test

import (
	"testing"

	"barnabas.example/client/barnabas/barnabastest"
)

func TestResetEmptiesTheNodeAndRestartKeepsItsData(t *testing.T) {
	own := barnabastest.Start(t)
	fill(t, own.Client(t), "orders", "removed")
	own.Reset(t)
	client := own.Client(t)
	fill(t, client, "orders", "kept")
	check(t, own.Restart())
	equal(t, texts(read(t, client, "orders")), []string{"kept"})
}
