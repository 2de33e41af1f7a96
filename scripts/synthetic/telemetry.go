package main

// telemetryStatement inserts the events of one day for one event package, from 50,000 installations. Two of the ten variables,
// "uptime" and "run", have a million different values. The statement's parameters are the day's index, the number of events per
// day, the day's start time, the number of events on earlier days, and the owner.
const telemetryStatement = `INSERT INTO events_raw BY NAME
WITH n AS (SELECT i, $4::BIGINT + i AS number, hash(i, $1::BIGINT) AS h FROM range($2::BIGINT) t(i)),
e AS (SELECT *, make_timestamp($3::BIGINT + (i * 86400000000 // $2::BIGINT)) AS time, h % 50000 AS o, '1.' || o % 9 AS version FROM n)
SELECT format('{:012x}7{:03x}8{:015x}', epoch_ms(time), epoch_us(time) % 1000 * 4096 // 1000, hash(h, i) >> 4)::UUID AS id, time,
	'event' AS type, $5 AS owner, 'telemetry' AS package_id, 'heartbeat' AS package, 'event' AS package_type,
	'get.acme.test' AS domain, '/beat' AS path, version, 'linux' AS platform, 'rocket' AS client, 'rocket/' || version AS user_agent,
	MAP {
		'database': 'db' || o % 4, 'language': 'l' || o % 40, 'mode': 'm' || o % 3, 'nodes': (1 + o % 50)::VARCHAR,
		'run': md5((number % 1000000)::VARCHAR), 'runner': 'r' || o % 5, 'seconds': (hash(h, 1) % 100000 / 100)::VARCHAR,
		'status': if(hash(h, 2) % 100 < if(version = '1.7', 23, 4), 'failed', 'success'),
		'task_count': (hash(h, 3) % 1000)::VARCHAR, 'uptime': (number * 7919 % 1000000)::VARCHAR
	} AS variables,
	format('{:032x}', hash(o, date_trunc('month', time)))::UUID AS origin_id, origin_id AS endpoint_id,
	(['US', 'DE', 'FR', 'JP', 'IN', 'BR', 'GB', 'CN', 'CA', 'NL'])[1 + (o % 10)::INTEGER] AS country,
	false AS bot, true AS counted, 200 AS status, 'edge' AS node, 'eu' AS region,
	true AS countable, 'synthetic' AS stream, '00000000-0000-4000-8000-000000000001'::UUID AS incarnation, number::UBIGINT AS sequence, 0 AS position
FROM e`
