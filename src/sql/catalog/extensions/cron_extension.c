/* cron_extension.c - see cron_extension.h. job/schedule runs what these tables say.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The functions have their caller's rights. So all that must hold for a row of cron.job is checked by its triggers, and a dump or a
 * user may write the table directly. */
#include "sql/catalog/extensions/cron_extension.h"

#include "base/arena.h"
#include "base/bytes.h"

static const char control[] = "comment = 'runs SQL statements and jobs on a schedule'\n"
                              "default_version = '1.6'\n"
                              "schema = pg_catalog\n";

/* clang-format off */
#define SETTINGS " SET search_path = pg_catalog, pg_temp AS "

/* job_state is the scheduler's: the schedule that it follows, or NULL; the time that the last run was due, or since when it has followed
 * that schedule; when the last run ended; and the run that has started and not ended. */
static const char tables[] =
    "SELECT cairn.start_schedules();\n"
    "CREATE SCHEMA cron;\n"
    "CREATE SEQUENCE cron.jobid_seq;\n"
    "CREATE SEQUENCE cron.runid_seq;\n"
    "CREATE TABLE cron.job (jobid bigint PRIMARY KEY DEFAULT nextval('cron.jobid_seq'), schedule text NOT NULL,\n"
    "  command text NOT NULL, nodename text NOT NULL DEFAULT 'localhost', nodeport integer NOT NULL DEFAULT 5432,\n"
    "  database text NOT NULL DEFAULT current_database(), username text NOT NULL DEFAULT current_user,\n"
    "  active boolean NOT NULL DEFAULT true, jobname text, CONSTRAINT jobname_username_uniq UNIQUE (jobname, username));\n"
    "CREATE TABLE cron.job_run_details (jobid bigint, runid bigint PRIMARY KEY DEFAULT nextval('cron.runid_seq'),\n"
    "  job_pid integer, database text, username text, command text, status text, return_message text,\n"
    "  start_time timestamptz, end_time timestamptz);\n"
    "CREATE INDEX ON cron.job_run_details (jobid, runid);\n"
    "CREATE TABLE cron.job_state (jobid bigint PRIMARY KEY, schedule text, due_ms bigint NOT NULL, ended_ms bigint, runid bigint);\n"
    "ALTER TABLE cron.job ENABLE ROW LEVEL SECURITY;\n"
    "ALTER TABLE cron.job_run_details ENABLE ROW LEVEL SECURITY;\n"
    "ALTER TABLE cron.job_state ENABLE ROW LEVEL SECURITY;\n"
    "CREATE POLICY cron_job_policy ON cron.job USING (username = current_user);\n"
    "CREATE POLICY cron_job_run_details_policy ON cron.job_run_details USING (username = current_user);\n"
    "GRANT SELECT, DELETE ON cron.job, cron.job_run_details TO PUBLIC;\n"
    "GRANT INSERT (schedule, command, database, username, active, jobname),\n"
    "  UPDATE (schedule, command, database, username, active, jobname) ON cron.job TO PUBLIC;\n"
    "GRANT USAGE ON SEQUENCE cron.jobid_seq TO PUBLIC;\n"
    "SELECT pg_extension_config_dump('cron.job', ''), pg_extension_config_dump('cron.jobid_seq', '');\n"
    "SELECT pg_extension_config_dump('cron.job_run_details', 'WHERE status <> ''running'''),\n"
    "  pg_extension_config_dump('cron.runid_seq', '');\n";

static const char triggers[] =
    "CREATE FUNCTION cron.check_job() RETURNS trigger LANGUAGE plpgsql" SETTINGS "$$BEGIN\n"
    "  IF TG_OP <> 'INSERT' THEN PERFORM cairn.check_schedule_user(OLD.username); END IF;\n"
    "  IF TG_OP = 'DELETE' THEN RETURN NULL; END IF;\n"
    "  PERFORM cairn.check_schedule_user(NEW.username), cairn.next_run(NEW.schedule, now());\n"
    "  IF octet_length(NEW.command) > 65536 OR greatest(octet_length(NEW.database), octet_length(NEW.username)) > 63 THEN\n"
    "    RAISE program_limit_exceeded USING MESSAGE = 'a command has at most 64 KiB, and a user or a database 63 bytes';\n"
    "  END IF;\n"
    "  IF NEW.nodename NOT IN ('', 'localhost', '127.0.0.1', '::1') AND NEW.nodename NOT LIKE '/%' THEN\n"
    "    RAISE feature_not_supported USING MESSAGE = 'a job on another server (nodename) is not supported';\n"
    "  END IF;\n"
    "  RETURN NULL;\n"
    "END$$;\n"
    "CREATE TRIGGER check_job AFTER INSERT OR UPDATE OR DELETE ON cron.job FOR EACH ROW EXECUTE FUNCTION cron.check_job();\n"
    "CREATE FUNCTION cron.job_cache_invalidate() RETURNS trigger LANGUAGE plpgsql" SETTINGS "$$BEGIN\n"
    "  IF TG_OP IN ('INSERT', 'UPDATE') AND EXISTS (SELECT FROM cron.job GROUP BY username HAVING count(*) > 1000) THEN\n"
    "    RAISE program_limit_exceeded USING MESSAGE = 'a user has at most 1000 scheduled jobs';\n"
    "  END IF;\n"
    "  PERFORM cairn.start_schedules();\n"
    "  RETURN NULL;\n"
    "END$$;\n"
    "CREATE TRIGGER cron_job_cache_invalidate AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON cron.job\n"
    "  FOR EACH STATEMENT EXECUTE FUNCTION cron.job_cache_invalidate();\n"
    "CREATE FUNCTION cron.check_login(job cron.job) RETURNS bigint LANGUAGE plpgsql" SETTINGS "$$BEGIN\n"
    "  IF NOT EXISTS (SELECT FROM pg_database WHERE datname = job.database) THEN\n"
    "    RAISE invalid_catalog_name USING MESSAGE = format('database \"%s\" does not exist', job.database);\n"
    "  END IF;\n"
    "  IF job.username <> session_user AND NOT EXISTS (SELECT FROM pg_roles WHERE rolname = job.username AND rolcanlogin) THEN\n"
    "    RAISE undefined_object USING MESSAGE = format('role \"%s\" does not exist, or can not log in', job.username);\n"
    "  END IF;\n"
    "  IF job.database <> current_database() AND NOT has_database_privilege(job.username, job.database, 'CONNECT') THEN\n"
    "    RAISE insufficient_privilege USING MESSAGE = format('user \"%s\" may not connect to \"%s\"', job.username, job.database);\n"
    "  END IF;\n"
    "  RETURN job.jobid;\n"
    "END$$;\n";

static const char functions[] =
    "CREATE FUNCTION cron.schedule(job_name text, schedule text, command text) RETURNS bigint LANGUAGE plpgsql" SETTINGS "$$\n"
    "DECLARE stored cron.job; BEGIN\n"
    "  INSERT INTO cron.job AS j (jobname, schedule, command) VALUES ($1, $2, $3) ON CONFLICT ON CONSTRAINT jobname_username_uniq\n"
    "    DO UPDATE SET schedule = excluded.schedule, command = excluded.command, database = excluded.database RETURNING j.* INTO stored;\n"
    "  RETURN cron.check_login(stored);\n"
    "END$$;\n"
    "CREATE FUNCTION cron.schedule(schedule text, command text) RETURNS bigint LANGUAGE sql" SETTINGS
    "  $$SELECT cron.schedule(NULL, $1, $2)$$;\n"
    "CREATE FUNCTION cron.schedule_in_database(job_name text, schedule text, command text, database text,\n"
    "  username text DEFAULT NULL, active boolean DEFAULT true) RETURNS bigint LANGUAGE plpgsql" SETTINGS "$$\n"
    "DECLARE stored cron.job; BEGIN\n"
    "  INSERT INTO cron.job AS j (jobname, schedule, command, database, username, active)\n"
    "    VALUES ($1, $2, $3, coalesce($4, current_database()), coalesce($5, current_user), coalesce($6, true))\n"
    "    ON CONFLICT ON CONSTRAINT jobname_username_uniq DO UPDATE SET schedule = excluded.schedule, command = excluded.command,\n"
    "    database = excluded.database RETURNING j.* INTO stored;\n"
    "  RETURN cron.check_login(stored);\n"
    "END$$;\n"
    "CREATE FUNCTION cron.alter_job(job_id bigint, schedule text DEFAULT NULL, command text DEFAULT NULL, database text DEFAULT NULL,\n"
    "  username text DEFAULT NULL, active boolean DEFAULT NULL) RETURNS void LANGUAGE plpgsql" SETTINGS "$$\n"
    "DECLARE stored cron.job; BEGIN\n"
    "  IF num_nonnulls($2, $3, $4, $5, $6) = 0 THEN RAISE internal_error USING MESSAGE = 'no updates specified'; END IF;\n"
    "  UPDATE cron.job j SET schedule = coalesce($2, j.schedule), command = coalesce($3, j.command), database = coalesce($4, j.database),\n"
    "    username = coalesce($5, j.username), active = coalesce($6, j.active) WHERE j.jobid = $1 RETURNING j.* INTO stored;\n"
    "  IF NOT FOUND THEN RAISE internal_error USING MESSAGE = format('Job %s does not exist or you don''t own it', $1); END IF;\n"
    "  IF num_nonnulls($4, $5) > 0 THEN PERFORM cron.check_login(stored); END IF;\n"
    "END$$;\n"
    "CREATE FUNCTION cron.unschedule(job_id bigint) RETURNS boolean LANGUAGE plpgsql STRICT" SETTINGS "$$BEGIN\n"
    "  DELETE FROM cron.job WHERE jobid = $1;\n"
    "  IF NOT FOUND THEN RAISE internal_error USING MESSAGE = format('could not find valid entry for job %s', $1); END IF;\n"
    "  RETURN true;\n"
    "END$$;\n"
    "CREATE FUNCTION cron.unschedule(job_name text) RETURNS boolean LANGUAGE plpgsql STRICT" SETTINGS "$$BEGIN\n"
    "  DELETE FROM cron.job WHERE jobname = $1 AND username = current_user;\n"
    "  IF NOT FOUND THEN RAISE internal_error USING MESSAGE = format('could not find valid entry for job ''%s''', $1); END IF;\n"
    "  RETURN true;\n"
    "END$$;\n";
/* clang-format on */

const char *cron_extension_file(const char *name, struct arena *arena)
{
    if (strcmp(name, CRON_CONTROL_FILE) == 0) return control;
    return strcmp(name, CRON_SCRIPT_FILE) == 0 ? arena_printf(arena, "%s%s%s", tables, triggers, functions) : NULL;
}
