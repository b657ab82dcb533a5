// The receiver "kafkametrics" of the OpenTelemetry Collector, without the rest of a collector. The argument is the
// receiver's configuration as JSON. Prints each collection as one line of OTLP's JSON, and ends with its standard
// input.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/kafkametricsreceiver"
	"go.opentelemetry.io/collector/component/componenttest"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/receiver/receivertest"
	"go.uber.org/zap"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func show(_ context.Context, metrics pmetric.Metrics) error {
	line, err := new(pmetric.JSONMarshaler).MarshalMetrics(metrics)
	fmt.Println(string(line))
	return err
}

func main() {
	var given map[string]any
	must(json.Unmarshal([]byte(os.Args[1]), &given))
	factory := kafkametricsreceiver.NewFactory()
	config := factory.CreateDefaultConfig()
	must(confmap.NewFromStringMap(given).Unmarshal(config))
	settings := receivertest.NewNopSettings(factory.Type())
	settings.Logger = zap.Must(zap.NewProduction())
	next, err := consumer.NewMetrics(show)
	must(err)
	receiver, err := factory.CreateMetrics(context.Background(), settings, config, next)
	must(err)
	must(receiver.Start(context.Background(), componenttest.NewNopHost()))
	_, err = io.Copy(io.Discard, os.Stdin)
	must(err)
}
