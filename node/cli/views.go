package cli

import (
	"fmt"
	"strings"

	"github.com/tallygate/tallygate/analytics/archive/engines"
)

type viewsCommand struct {
	Engine  engines.Engine `arg:"" enum:"trino,spark,clickhouse,duckdb" help:"trino, spark, clickhouse or duckdb."`
	Archive string         `arg:"" help:"The directory or URL that a node has in --archive-url."`
}

func (c *viewsCommand) Run(env *environment) error {
	at, err := engines.ParseLocation(c.Archive)
	if err != nil {
		return usage("%v", err)
	}

	_, err = fmt.Fprintln(env.stdout, strings.Join(engines.Statements(c.Engine, at), ";\n\n")+";")
	return err
}
