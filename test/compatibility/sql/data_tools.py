"""Reads the topic that data-tools.ts wrote with real data tools and their defaults. Arguments: port, number of rows."""

import asyncio
import datetime
import importlib.resources
import sys
import traceback

PORT, ROWS = int(sys.argv[1]), int(sys.argv[2])
URL = f"postgresql://ann@127.0.0.1:{PORT}/topics"
TOTAL = 40 * 0.75 + (ROWS - 40) * 2
START = datetime.datetime(2026, 3, 8, tzinfo=datetime.timezone.utc)
FIRST = [(0, 0.75, None, True, ["a", "t0"]), (1, 0.75, "Zürich", False, ["a", "t1"])]
FIRST_SQL = "SELECT id, price, city, paid, tags FROM {} WHERE id < 2 ORDER BY id"


def same(found, expected):
    assert found == expected, f"got {found!r}, expected {expected!r}"


def check_arrow(table):
    rows = sorted(table.to_pylist(), key=lambda row: row["id"])
    same((len(rows), sum(row["price"] for row in rows)), (ROWS, TOTAL))
    same([tuple(row[name] for name in ("id", "price", "city", "paid", "tags")) for row in rows[:2]], FIRST)


def check_duckdb():
    import duckdb

    db = duckdb.connect()
    package = importlib.resources.files("duckdb_extension_postgres_scanner")
    db.load_extension(str(next(package.rglob("*.duckdb_extension"))))
    db.execute(f"ATTACH '{URL}' AS pg (TYPE postgres)")
    same(db.sql("SELECT count(*), sum(price) FROM pg.sales").fetchall(), [(ROWS, TOTAL)])
    same(db.sql("SELECT count(*) FROM pg.sales").fetchall(), [(ROWS,)])
    same(db.sql(FIRST_SQL.format("pg.sales")).fetchall(), FIRST)
    same(db.sql("SELECT count(*) FROM pg.sales WHERE city = 'Zürich' AND (meta->>'kind') = 'web'").fetchall(), [(ROWS // 3,)])
    same(db.sql("SELECT id FROM pg.sales WHERE id < 0").fetchall(), [])
    same(db.sql('SELECT epoch("at") FROM pg.timed WHERE id = 0').fetchall(), [(START.timestamp(),)])
    same(db.sql("SELECT * FROM postgres_query('pg', 'SELECT max(id) AS m FROM sales')").fetchall(), [(ROWS - 1,)])
    same(db.sql(f"SELECT sum(price) FROM postgres_scan('{URL}', 'public', 'sales')").fetchall(), [(TOTAL,)])
    same([row[2] for row in db.sql("SHOW ALL TABLES").fetchall()].count("sales"), 1)


def check_asyncpg():
    import asyncpg

    async def read():
        async with asyncpg.create_pool(URL) as pool:
            same([tuple(row) for row in await pool.fetch(FIRST_SQL.format("sales"))], FIRST)
            same(await pool.fetchval("SELECT sum(price) FROM sales WHERE id >= $1", 0), TOTAL)
            same(await pool.fetchval("SELECT count(*) FROM sales WHERE id = ANY($1)", [1, 2]), 2)
            same(await pool.fetchval("SELECT meta ->> $1 FROM sales WHERE id = 1", "kind"), "shop")
            same(await pool.fetchval("SELECT at FROM timed WHERE at <= $1", START), START)
            local = await pool.fetchval("SELECT at AT TIME ZONE $1 FROM timed WHERE id = 7", "America/New_York")
            same(local, datetime.datetime(2026, 3, 8, 3))
            async with pool.acquire() as connection, connection.transaction():
                same(len([row async for row in connection.cursor("SELECT id FROM sales")]), ROWS)

    asyncio.run(read())


def check_sqlalchemy():
    import sqlalchemy as sa

    engine = sa.create_engine(URL.replace("postgresql:", "postgresql+psycopg:"))
    sales = sa.Table("sales", sa.MetaData(), autoload_with=engine)
    column, kind = sales.c, sales.c.meta["kind"].as_string()
    with engine.connect() as connection:
        rows = lambda query: [tuple(row) for row in connection.execute(query)]
        first = sa.select(column.id, column.price, column.city, column.paid, column.tags)
        same(rows(first.where(column.id < 2).order_by(column.id)), FIRST)
        same(rows(sa.select(kind, sa.func.count()).group_by(kind).order_by(kind)), [("shop", ROWS // 2), ("web", ROWS // 2)])
        members = column.meta["sizes"][1].as_integer(), column.meta[("sizes", 0)].as_integer(), column.meta["sizes"]
        same(rows(sa.select(*members).where(column.id == 5, kind == "shop")), [(7, 5, [5, 7])])
        same(rows(sa.select(sa.func.percentile_cont(0.5).within_group(column.id))), [((ROWS - 1) / 2,)])


def check_connectorx():
    import connectorx

    check_arrow(connectorx.read_sql(URL, "SELECT * FROM sales", return_type="arrow"))


def check_adbc():
    import adbc_driver_postgresql.dbapi

    with adbc_driver_postgresql.dbapi.connect(URL) as connection, connection.cursor() as cursor:
        cursor.execute("SELECT * FROM sales")
        check_arrow(cursor.fetch_arrow_table())
        cursor.execute("SELECT at, at::date AS day FROM timed WHERE id = $1", (0,))
        same(cursor.fetchall(), [(START, START.date())])
        same(connection.adbc_get_table_schema("timed").names, ["id", "at"])


failures = 0
for check in (check_duckdb, check_asyncpg, check_sqlalchemy, check_connectorx, check_adbc):
    name = check.__name__.removeprefix("check_")
    try:
        check()
        print(f"good {name} reads a topic")
    except BaseException:  # A panic in ConnectorX is not an Exception.
        failures += 1
        print(f"BAD  {name}: {traceback.format_exc(limit=2)}")
sys.exit(1 if failures else 0)
