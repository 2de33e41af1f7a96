// Command duckdb runs a statement in a DuckDB of the version that Tallygate contains, and prints the single number that it returns.
// For COPY, that is the number of rows. The benchmark "features" compares its CPU time with a node's.
package main

import (
	"database/sql"
	"fmt"
	"os"

	_ "github.com/duckdb/duckdb-go/v2"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: duckdb STATEMENT")
		os.Exit(2)
	}
	if err := run(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "duckdb:", err)
		os.Exit(1)
	}
}

func run(statement string) error {
	db, err := sql.Open("duckdb", "?preserve_insertion_order=false&autoinstall_known_extensions=false")
	if err != nil {
		return err
	}
	defer db.Close() //nolint:errcheck // the database is in memory

	var number int64
	if err := db.QueryRow(statement).Scan(&number); err != nil {
		return err
	}
	fmt.Println(number)
	return nil
}
