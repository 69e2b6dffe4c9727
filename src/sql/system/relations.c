/* relations.c - the names, oids and columns of the system relations. Clients expect PostgreSQL 15's.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/system.h"
#include "sql/system/system_internal.h"

#define NULLABLE(position, column, type_name)                                         \
    {                                                                                 \
        .name = #column, .number = (position), .type = TYPE_##type_name, .typmod = -1 \
    }
#define REQUIRED(position, column, type_name)                                                           \
    {                                                                                                   \
        .name = #column, .number = (position), .type = TYPE_##type_name, .typmod = -1, .not_null = true \
    }

static struct column pg_namespace_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, nspname, NAME),
                                               REQUIRED(3, nspowner, OID), NULLABLE(4, nspacl, ACLITEM_ARRAY)};

static struct column pg_class_columns[] = {REQUIRED(1, oid, OID),
                                           REQUIRED(2, relname, NAME),
                                           REQUIRED(3, relnamespace, OID),
                                           REQUIRED(4, reltype, OID),
                                           REQUIRED(5, reloftype, OID),
                                           REQUIRED(6, relowner, OID),
                                           REQUIRED(7, relam, OID),
                                           REQUIRED(8, relfilenode, OID),
                                           REQUIRED(9, reltablespace, OID),
                                           REQUIRED(10, relpages, INT4),
                                           REQUIRED(11, reltuples, FLOAT4),
                                           REQUIRED(12, relallvisible, INT4),
                                           REQUIRED(13, reltoastrelid, OID),
                                           REQUIRED(14, relhasindex, BOOL),
                                           REQUIRED(15, relisshared, BOOL),
                                           REQUIRED(16, relpersistence, CHAR),
                                           REQUIRED(17, relkind, CHAR),
                                           REQUIRED(18, relnatts, INT2),
                                           REQUIRED(19, relchecks, INT2),
                                           REQUIRED(20, relhasrules, BOOL),
                                           REQUIRED(21, relhastriggers, BOOL),
                                           REQUIRED(22, relhassubclass, BOOL),
                                           REQUIRED(23, relrowsecurity, BOOL),
                                           REQUIRED(24, relforcerowsecurity, BOOL),
                                           REQUIRED(25, relispopulated, BOOL),
                                           REQUIRED(26, relreplident, CHAR),
                                           REQUIRED(27, relispartition, BOOL),
                                           REQUIRED(28, relrewrite, OID),
                                           REQUIRED(29, relfrozenxid, XID),
                                           REQUIRED(30, relminmxid, XID),
                                           NULLABLE(31, relacl, ACLITEM_ARRAY),
                                           NULLABLE(32, reloptions, TEXT_ARRAY),
                                           NULLABLE(33, relpartbound, PG_NODE_TREE)};

static struct column pg_attribute_columns[] = {REQUIRED(1, attrelid, OID),
                                               REQUIRED(2, attname, NAME),
                                               REQUIRED(3, atttypid, OID),
                                               REQUIRED(4, attstattarget, INT4),
                                               REQUIRED(5, attlen, INT2),
                                               REQUIRED(6, attnum, INT2),
                                               REQUIRED(7, attndims, INT4),
                                               REQUIRED(8, attcacheoff, INT4),
                                               REQUIRED(9, atttypmod, INT4),
                                               REQUIRED(10, attbyval, BOOL),
                                               REQUIRED(11, attalign, CHAR),
                                               REQUIRED(12, attstorage, CHAR),
                                               REQUIRED(13, attcompression, CHAR),
                                               REQUIRED(14, attnotnull, BOOL),
                                               REQUIRED(15, atthasdef, BOOL),
                                               REQUIRED(16, atthasmissing, BOOL),
                                               REQUIRED(17, attidentity, CHAR),
                                               REQUIRED(18, attgenerated, CHAR),
                                               REQUIRED(19, attisdropped, BOOL),
                                               REQUIRED(20, attislocal, BOOL),
                                               REQUIRED(21, attinhcount, INT4),
                                               REQUIRED(22, attcollation, OID),
                                               NULLABLE(23, attacl, ACLITEM_ARRAY),
                                               NULLABLE(24, attoptions, TEXT_ARRAY),
                                               NULLABLE(25, attfdwoptions, TEXT_ARRAY),
                                               NULLABLE(26, attmissingval, TEXT_ARRAY)};

static struct column pg_attrdef_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, adrelid, OID), REQUIRED(3, adnum, INT2),
                                             REQUIRED(4, adbin, PG_NODE_TREE)};

static struct column pg_index_columns[] = {
    REQUIRED(1, indexrelid, OID),          REQUIRED(2, indrelid, OID),
    REQUIRED(3, indnatts, INT2),           REQUIRED(4, indnkeyatts, INT2),
    REQUIRED(5, indisunique, BOOL),        REQUIRED(6, indnullsnotdistinct, BOOL),
    REQUIRED(7, indisprimary, BOOL),       REQUIRED(8, indisexclusion, BOOL),
    REQUIRED(9, indimmediate, BOOL),       REQUIRED(10, indisclustered, BOOL),
    REQUIRED(11, indisvalid, BOOL),        REQUIRED(12, indcheckxmin, BOOL),
    REQUIRED(13, indisready, BOOL),        REQUIRED(14, indislive, BOOL),
    REQUIRED(15, indisreplident, BOOL),    REQUIRED(16, indkey, INT2VECTOR),
    REQUIRED(17, indcollation, OIDVECTOR), REQUIRED(18, indclass, OIDVECTOR),
    REQUIRED(19, indoption, INT2VECTOR),   NULLABLE(20, indexprs, PG_NODE_TREE),
    NULLABLE(21, indpred, PG_NODE_TREE)};

static struct column pg_constraint_columns[] = {REQUIRED(1, oid, OID),
                                                REQUIRED(2, conname, NAME),
                                                REQUIRED(3, connamespace, OID),
                                                REQUIRED(4, contype, CHAR),
                                                REQUIRED(5, condeferrable, BOOL),
                                                REQUIRED(6, condeferred, BOOL),
                                                REQUIRED(7, convalidated, BOOL),
                                                REQUIRED(8, conrelid, OID),
                                                REQUIRED(9, contypid, OID),
                                                REQUIRED(10, conindid, OID),
                                                REQUIRED(11, conparentid, OID),
                                                REQUIRED(12, confrelid, OID),
                                                REQUIRED(13, confupdtype, CHAR),
                                                REQUIRED(14, confdeltype, CHAR),
                                                REQUIRED(15, confmatchtype, CHAR),
                                                REQUIRED(16, conislocal, BOOL),
                                                REQUIRED(17, coninhcount, INT4),
                                                REQUIRED(18, connoinherit, BOOL),
                                                NULLABLE(19, conkey, INT2_ARRAY),
                                                NULLABLE(20, confkey, INT2_ARRAY),
                                                NULLABLE(21, conpfeqop, OID_ARRAY),
                                                NULLABLE(22, conppeqop, OID_ARRAY),
                                                NULLABLE(23, conffeqop, OID_ARRAY),
                                                NULLABLE(24, confdelsetcols, INT2_ARRAY),
                                                NULLABLE(25, conexclop, OID_ARRAY),
                                                NULLABLE(26, conbin, PG_NODE_TREE)};

static struct column pg_sequence_columns[] = {REQUIRED(1, seqrelid, OID),  REQUIRED(2, seqtypid, OID),
                                              REQUIRED(3, seqstart, INT8), REQUIRED(4, seqincrement, INT8),
                                              REQUIRED(5, seqmax, INT8),   REQUIRED(6, seqmin, INT8),
                                              REQUIRED(7, seqcache, INT8), REQUIRED(8, seqcycle, BOOL)};

static struct column pg_enum_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, enumtypid, OID),
                                          REQUIRED(3, enumsortorder, FLOAT4), REQUIRED(4, enumlabel, NAME)};

static struct column pg_depend_columns[] = {REQUIRED(1, classid, OID),   REQUIRED(2, objid, OID),
                                            REQUIRED(3, objsubid, INT4), REQUIRED(4, refclassid, OID),
                                            REQUIRED(5, refobjid, OID),  REQUIRED(6, refobjsubid, INT4),
                                            REQUIRED(7, deptype, CHAR)};

static struct column pg_description_columns[] = {REQUIRED(1, objoid, OID), REQUIRED(2, classoid, OID),
                                                 REQUIRED(3, objsubid, INT4), REQUIRED(4, description, TEXT)};

static struct column pg_type_columns[] = {REQUIRED(1, oid, OID),
                                          REQUIRED(2, typname, NAME),
                                          REQUIRED(3, typnamespace, OID),
                                          REQUIRED(4, typowner, OID),
                                          REQUIRED(5, typlen, INT2),
                                          REQUIRED(6, typbyval, BOOL),
                                          REQUIRED(7, typtype, CHAR),
                                          REQUIRED(8, typcategory, CHAR),
                                          REQUIRED(9, typispreferred, BOOL),
                                          REQUIRED(10, typisdefined, BOOL),
                                          REQUIRED(11, typdelim, CHAR),
                                          REQUIRED(12, typrelid, OID),
                                          REQUIRED(13, typsubscript, REGPROC),
                                          REQUIRED(14, typelem, OID),
                                          REQUIRED(15, typarray, OID),
                                          REQUIRED(16, typinput, REGPROC),
                                          REQUIRED(17, typoutput, REGPROC),
                                          REQUIRED(18, typreceive, REGPROC),
                                          REQUIRED(19, typsend, REGPROC),
                                          REQUIRED(20, typmodin, REGPROC),
                                          REQUIRED(21, typmodout, REGPROC),
                                          REQUIRED(22, typanalyze, REGPROC),
                                          REQUIRED(23, typalign, CHAR),
                                          REQUIRED(24, typstorage, CHAR),
                                          REQUIRED(25, typnotnull, BOOL),
                                          REQUIRED(26, typbasetype, OID),
                                          REQUIRED(27, typtypmod, INT4),
                                          REQUIRED(28, typndims, INT4),
                                          REQUIRED(29, typcollation, OID),
                                          NULLABLE(30, typdefaultbin, PG_NODE_TREE),
                                          NULLABLE(31, typdefault, TEXT),
                                          NULLABLE(32, typacl, ACLITEM_ARRAY)};

static struct column pg_proc_columns[] = {REQUIRED(1, oid, OID),
                                          REQUIRED(2, proname, NAME),
                                          REQUIRED(3, pronamespace, OID),
                                          REQUIRED(4, proowner, OID),
                                          REQUIRED(5, prolang, OID),
                                          REQUIRED(6, procost, FLOAT4),
                                          REQUIRED(7, prorows, FLOAT4),
                                          REQUIRED(8, provariadic, OID),
                                          REQUIRED(9, prosupport, REGPROC),
                                          REQUIRED(10, prokind, CHAR),
                                          REQUIRED(11, prosecdef, BOOL),
                                          REQUIRED(12, proleakproof, BOOL),
                                          REQUIRED(13, proisstrict, BOOL),
                                          REQUIRED(14, proretset, BOOL),
                                          REQUIRED(15, provolatile, CHAR),
                                          REQUIRED(16, proparallel, CHAR),
                                          REQUIRED(17, pronargs, INT2),
                                          REQUIRED(18, pronargdefaults, INT2),
                                          REQUIRED(19, prorettype, OID),
                                          REQUIRED(20, proargtypes, OIDVECTOR),
                                          NULLABLE(21, proallargtypes, OID_ARRAY),
                                          NULLABLE(22, proargmodes, CHAR_ARRAY),
                                          NULLABLE(23, proargnames, TEXT_ARRAY),
                                          NULLABLE(24, proargdefaults, PG_NODE_TREE),
                                          NULLABLE(25, protrftypes, OID_ARRAY),
                                          REQUIRED(26, prosrc, TEXT),
                                          NULLABLE(27, probin, TEXT),
                                          NULLABLE(28, prosqlbody, PG_NODE_TREE),
                                          NULLABLE(29, proconfig, TEXT_ARRAY),
                                          NULLABLE(30, proacl, ACLITEM_ARRAY)};

static struct column pg_operator_columns[] = {
    REQUIRED(1, oid, OID),          REQUIRED(2, oprname, NAME),     REQUIRED(3, oprnamespace, OID),
    REQUIRED(4, oprowner, OID),     REQUIRED(5, oprkind, CHAR),     REQUIRED(6, oprcanmerge, BOOL),
    REQUIRED(7, oprcanhash, BOOL),  REQUIRED(8, oprleft, OID),      REQUIRED(9, oprright, OID),
    REQUIRED(10, oprresult, OID),   REQUIRED(11, oprcom, OID),      REQUIRED(12, oprnegate, OID),
    REQUIRED(13, oprcode, REGPROC), REQUIRED(14, oprrest, REGPROC), REQUIRED(15, oprjoin, REGPROC)};

static struct column pg_cast_columns[] = {REQUIRED(1, oid, OID),          REQUIRED(2, castsource, OID),
                                          REQUIRED(3, casttarget, OID),   REQUIRED(4, castfunc, OID),
                                          REQUIRED(5, castcontext, CHAR), REQUIRED(6, castmethod, CHAR)};

static struct column pg_am_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, amname, NAME),
                                        REQUIRED(3, amhandler, REGPROC), REQUIRED(4, amtype, CHAR)};

static struct column pg_collation_columns[] = {REQUIRED(1, oid, OID),           REQUIRED(2, collname, NAME),
                                               REQUIRED(3, collnamespace, OID), REQUIRED(4, collowner, OID),
                                               REQUIRED(5, collprovider, CHAR), REQUIRED(6, collisdeterministic, BOOL),
                                               REQUIRED(7, collencoding, INT4), NULLABLE(8, collcollate, TEXT),
                                               NULLABLE(9, collctype, TEXT),    NULLABLE(10, colliculocale, TEXT),
                                               NULLABLE(11, collversion, TEXT)};

static struct column pg_database_columns[] = {REQUIRED(1, oid, OID),
                                              REQUIRED(2, datname, NAME),
                                              REQUIRED(3, datdba, OID),
                                              REQUIRED(4, encoding, INT4),
                                              REQUIRED(5, datlocprovider, CHAR),
                                              REQUIRED(6, datistemplate, BOOL),
                                              REQUIRED(7, datallowconn, BOOL),
                                              REQUIRED(8, datconnlimit, INT4),
                                              REQUIRED(9, datfrozenxid, XID),
                                              REQUIRED(10, datminmxid, XID),
                                              REQUIRED(11, dattablespace, OID),
                                              REQUIRED(12, datcollate, TEXT),
                                              REQUIRED(13, datctype, TEXT),
                                              NULLABLE(14, daticulocale, TEXT),
                                              NULLABLE(15, datcollversion, TEXT),
                                              NULLABLE(16, datacl, ACLITEM_ARRAY)};

static struct column pg_tablespace_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, spcname, NAME),
                                                REQUIRED(3, spcowner, OID), NULLABLE(4, spcacl, ACLITEM_ARRAY),
                                                NULLABLE(5, spcoptions, TEXT_ARRAY)};

static struct column pg_roles_columns[] = {NULLABLE(1, rolname, NAME),
                                           NULLABLE(2, rolsuper, BOOL),
                                           NULLABLE(3, rolinherit, BOOL),
                                           NULLABLE(4, rolcreaterole, BOOL),
                                           NULLABLE(5, rolcreatedb, BOOL),
                                           NULLABLE(6, rolcanlogin, BOOL),
                                           NULLABLE(7, rolreplication, BOOL),
                                           NULLABLE(8, rolconnlimit, INT4),
                                           NULLABLE(9, rolpassword, TEXT),
                                           NULLABLE(10, rolvaliduntil, TIMESTAMPTZ),
                                           NULLABLE(11, rolbypassrls, BOOL),
                                           NULLABLE(12, rolconfig, TEXT_ARRAY),
                                           NULLABLE(13, oid, OID)};

static struct column pg_user_columns[] = {
    NULLABLE(1, usename, NAME),  NULLABLE(2, usesysid, OID),         NULLABLE(3, usecreatedb, BOOL),
    NULLABLE(4, usesuper, BOOL), NULLABLE(5, userepl, BOOL),         NULLABLE(6, usebypassrls, BOOL),
    NULLABLE(7, passwd, TEXT),   NULLABLE(8, valuntil, TIMESTAMPTZ), NULLABLE(9, useconfig, TEXT_ARRAY)};

static struct column pg_settings_columns[] = {
    NULLABLE(1, name, TEXT),        NULLABLE(2, setting, TEXT),         NULLABLE(3, unit, TEXT),
    NULLABLE(4, category, TEXT),    NULLABLE(5, short_desc, TEXT),      NULLABLE(6, extra_desc, TEXT),
    NULLABLE(7, context, TEXT),     NULLABLE(8, vartype, TEXT),         NULLABLE(9, source, TEXT),
    NULLABLE(10, min_val, TEXT),    NULLABLE(11, max_val, TEXT),        NULLABLE(12, enumvals, TEXT_ARRAY),
    NULLABLE(13, boot_val, TEXT),   NULLABLE(14, reset_val, TEXT),      NULLABLE(15, sourcefile, TEXT),
    NULLABLE(16, sourceline, INT4), NULLABLE(17, pending_restart, BOOL)};

static struct column pg_timezone_names_columns[] = {NULLABLE(1, name, TEXT), NULLABLE(2, abbrev, TEXT),
                                                    NULLABLE(3, utc_offset, INTERVAL), NULLABLE(4, is_dst, BOOL)};

static struct column pg_timezone_abbrevs_columns[] = {NULLABLE(1, abbrev, TEXT), NULLABLE(2, utc_offset, INTERVAL),
                                                      NULLABLE(3, is_dst, BOOL)};

static struct column pg_tables_columns[] = {NULLABLE(1, schemaname, NAME),  NULLABLE(2, tablename, NAME),
                                            NULLABLE(3, tableowner, NAME),  NULLABLE(4, tablespace, NAME),
                                            NULLABLE(5, hasindexes, BOOL),  NULLABLE(6, hasrules, BOOL),
                                            NULLABLE(7, hastriggers, BOOL), NULLABLE(8, rowsecurity, BOOL)};

static struct column pg_views_columns[] = {NULLABLE(1, schemaname, NAME), NULLABLE(2, viewname, NAME),
                                           NULLABLE(3, viewowner, NAME), NULLABLE(4, definition, TEXT)};

static struct column pg_indexes_columns[] = {NULLABLE(1, schemaname, NAME), NULLABLE(2, tablename, NAME),
                                             NULLABLE(3, indexname, NAME), NULLABLE(4, tablespace, NAME),
                                             NULLABLE(5, indexdef, TEXT)};

static struct column pg_sequences_columns[] = {
    NULLABLE(1, schemaname, NAME),   NULLABLE(2, sequencename, NAME), NULLABLE(3, sequenceowner, NAME),
    NULLABLE(4, data_type, REGTYPE), NULLABLE(5, start_value, INT8),  NULLABLE(6, min_value, INT8),
    NULLABLE(7, max_value, INT8),    NULLABLE(8, increment_by, INT8), NULLABLE(9, cycle, BOOL),
    NULLABLE(10, cache_size, INT8),  NULLABLE(11, last_value, INT8)};

static struct column pg_amop_columns[] = {
    REQUIRED(1, oid, OID),           REQUIRED(2, amopfamily, OID),    REQUIRED(3, amoplefttype, OID),
    REQUIRED(4, amoprighttype, OID), REQUIRED(5, amopstrategy, INT2), REQUIRED(6, amoppurpose, CHAR),
    REQUIRED(7, amopopr, OID),       REQUIRED(8, amopmethod, OID),    REQUIRED(9, amopsortfamily, OID)};

static struct column pg_amproc_columns[] = {REQUIRED(1, oid, OID),
                                            REQUIRED(2, amprocfamily, OID),
                                            REQUIRED(3, amproclefttype, OID),
                                            REQUIRED(4, amprocrighttype, OID),
                                            REQUIRED(5, amprocnum, INT2),
                                            REQUIRED(6, amproc, REGPROC)};

static struct column pg_auth_members_columns[] = {REQUIRED(1, roleid, OID), REQUIRED(2, member, OID),
                                                  REQUIRED(3, grantor, OID), REQUIRED(4, admin_option, BOOL)};

static struct column pg_conversion_columns[] = {
    REQUIRED(1, oid, OID),         REQUIRED(2, conname, NAME),        REQUIRED(3, connamespace, OID),
    REQUIRED(4, conowner, OID),    REQUIRED(5, conforencoding, INT4), REQUIRED(6, contoencoding, INT4),
    REQUIRED(7, conproc, REGPROC), REQUIRED(8, condefault, BOOL)};

static struct column pg_db_role_setting_columns[] = {REQUIRED(1, setdatabase, OID), REQUIRED(2, setrole, OID),
                                                     NULLABLE(3, setconfig, TEXT_ARRAY)};

static struct column pg_parameter_acl_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, parname, TEXT),
                                                   NULLABLE(3, paracl, ACLITEM_ARRAY)};

static struct column pg_default_acl_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, defaclrole, OID),
                                                 REQUIRED(3, defaclnamespace, OID), REQUIRED(4, defaclobjtype, CHAR),
                                                 REQUIRED(5, defaclacl, ACLITEM_ARRAY)};

static struct column pg_event_trigger_columns[] = {REQUIRED(1, oid, OID),           REQUIRED(2, evtname, NAME),
                                                   REQUIRED(3, evtevent, NAME),     REQUIRED(4, evtowner, OID),
                                                   REQUIRED(5, evtfoid, OID),       REQUIRED(6, evtenabled, CHAR),
                                                   NULLABLE(7, evttags, TEXT_ARRAY)};

static struct column pg_extension_columns[] = {REQUIRED(1, oid, OID),
                                               REQUIRED(2, extname, NAME),
                                               REQUIRED(3, extowner, OID),
                                               REQUIRED(4, extnamespace, OID),
                                               REQUIRED(5, extrelocatable, BOOL),
                                               REQUIRED(6, extversion, TEXT),
                                               NULLABLE(7, extconfig, OID_ARRAY),
                                               NULLABLE(8, extcondition, TEXT_ARRAY)};

static struct column pg_available_extensions_columns[] = {NULLABLE(1, name, NAME), NULLABLE(2, default_version, TEXT),
                                                          NULLABLE(3, installed_version, TEXT),
                                                          NULLABLE(4, comment, TEXT)};

static struct column pg_available_extension_versions_columns[] = {
    NULLABLE(1, name, NAME),      NULLABLE(2, version, TEXT),        NULLABLE(3, installed, BOOL),
    NULLABLE(4, superuser, BOOL), NULLABLE(5, trusted, BOOL),        NULLABLE(6, relocatable, BOOL),
    NULLABLE(7, schema, NAME),    NULLABLE(8, requires, NAME_ARRAY), NULLABLE(9, comment, TEXT)};

static struct column pg_foreign_data_wrapper_columns[] = {REQUIRED(1, oid, OID),
                                                          REQUIRED(2, fdwname, NAME),
                                                          REQUIRED(3, fdwowner, OID),
                                                          REQUIRED(4, fdwhandler, OID),
                                                          REQUIRED(5, fdwvalidator, OID),
                                                          NULLABLE(6, fdwacl, ACLITEM_ARRAY),
                                                          NULLABLE(7, fdwoptions, TEXT_ARRAY)};

static struct column pg_foreign_server_columns[] = {REQUIRED(1, oid, OID),
                                                    REQUIRED(2, srvname, NAME),
                                                    REQUIRED(3, srvowner, OID),
                                                    REQUIRED(4, srvfdw, OID),
                                                    NULLABLE(5, srvtype, TEXT),
                                                    NULLABLE(6, srvversion, TEXT),
                                                    NULLABLE(7, srvacl, ACLITEM_ARRAY),
                                                    NULLABLE(8, srvoptions, TEXT_ARRAY)};

static struct column pg_foreign_table_columns[] = {REQUIRED(1, ftrelid, OID), REQUIRED(2, ftserver, OID),
                                                   NULLABLE(3, ftoptions, TEXT_ARRAY)};

static struct column pg_inherits_columns[] = {REQUIRED(1, inhrelid, OID), REQUIRED(2, inhparent, OID),
                                              REQUIRED(3, inhseqno, INT4), REQUIRED(4, inhdetachpending, BOOL)};

static struct column pg_init_privs_columns[] = {REQUIRED(1, objoid, OID), REQUIRED(2, classoid, OID),
                                                REQUIRED(3, objsubid, INT4), REQUIRED(4, privtype, CHAR),
                                                REQUIRED(5, initprivs, ACLITEM_ARRAY)};

static struct column pg_aggregate_columns[] = {
    REQUIRED(1, aggfnoid, REGPROC),        REQUIRED(2, aggkind, CHAR),          REQUIRED(3, aggnumdirectargs, INT2),
    REQUIRED(4, aggtransfn, REGPROC),      REQUIRED(5, aggfinalfn, REGPROC),    REQUIRED(6, aggcombinefn, REGPROC),
    REQUIRED(7, aggserialfn, REGPROC),     REQUIRED(8, aggdeserialfn, REGPROC), REQUIRED(9, aggmtransfn, REGPROC),
    REQUIRED(10, aggminvtransfn, REGPROC), REQUIRED(11, aggmfinalfn, REGPROC),  REQUIRED(12, aggfinalextra, BOOL),
    REQUIRED(13, aggmfinalextra, BOOL),    REQUIRED(14, aggfinalmodify, CHAR),  REQUIRED(15, aggmfinalmodify, CHAR),
    REQUIRED(16, aggsortop, OID),          REQUIRED(17, aggtranstype, OID),     REQUIRED(18, aggtransspace, INT4),
    REQUIRED(19, aggmtranstype, OID),      REQUIRED(20, aggmtransspace, INT4),  NULLABLE(21, agginitval, TEXT),
    NULLABLE(22, aggminitval, TEXT)};

static struct column pg_language_columns[] = {
    REQUIRED(1, oid, OID),       REQUIRED(2, lanname, NAME),      REQUIRED(3, lanowner, OID),
    REQUIRED(4, lanispl, BOOL),  REQUIRED(5, lanpltrusted, BOOL), REQUIRED(6, lanplcallfoid, OID),
    REQUIRED(7, laninline, OID), REQUIRED(8, lanvalidator, OID),  NULLABLE(9, lanacl, ACLITEM_ARRAY)};

static struct column pg_largeobject_metadata_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, lomowner, OID),
                                                          NULLABLE(3, lomacl, ACLITEM_ARRAY)};

static struct column pg_matviews_columns[] = {NULLABLE(1, schemaname, NAME),   NULLABLE(2, matviewname, NAME),
                                              NULLABLE(3, matviewowner, NAME), NULLABLE(4, tablespace, NAME),
                                              NULLABLE(5, hasindexes, BOOL),   NULLABLE(6, ispopulated, BOOL),
                                              NULLABLE(7, definition, TEXT)};

static struct column pg_opclass_columns[] = {
    REQUIRED(1, oid, OID),          REQUIRED(2, opcmethod, OID),   REQUIRED(3, opcname, NAME),
    REQUIRED(4, opcnamespace, OID), REQUIRED(5, opcowner, OID),    REQUIRED(6, opcfamily, OID),
    REQUIRED(7, opcintype, OID),    REQUIRED(8, opcdefault, BOOL), REQUIRED(9, opckeytype, OID)};

static struct column pg_opfamily_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, opfmethod, OID),
                                              REQUIRED(3, opfname, NAME), REQUIRED(4, opfnamespace, OID),
                                              REQUIRED(5, opfowner, OID)};

static struct column pg_partitioned_table_columns[] = {
    REQUIRED(1, partrelid, OID),           REQUIRED(2, partstrat, CHAR),        REQUIRED(3, partnatts, INT2),
    REQUIRED(4, partdefid, OID),           REQUIRED(5, partattrs, INT2VECTOR),  REQUIRED(6, partclass, OIDVECTOR),
    REQUIRED(7, partcollation, OIDVECTOR), NULLABLE(8, partexprs, PG_NODE_TREE)};

static struct column pg_policy_columns[] = {REQUIRED(1, oid, OID),
                                            REQUIRED(2, polname, NAME),
                                            REQUIRED(3, polrelid, OID),
                                            REQUIRED(4, polcmd, CHAR),
                                            REQUIRED(5, polpermissive, BOOL),
                                            REQUIRED(6, polroles, OID_ARRAY),
                                            NULLABLE(7, polqual, PG_NODE_TREE),
                                            NULLABLE(8, polwithcheck, PG_NODE_TREE)};

static struct column pg_publication_columns[] = {
    REQUIRED(1, oid, OID),           REQUIRED(2, pubname, NAME),     REQUIRED(3, pubowner, OID),
    REQUIRED(4, puballtables, BOOL), REQUIRED(5, pubinsert, BOOL),   REQUIRED(6, pubupdate, BOOL),
    REQUIRED(7, pubdelete, BOOL),    REQUIRED(8, pubtruncate, BOOL), REQUIRED(9, pubviaroot, BOOL)};

static struct column pg_publication_namespace_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, pnpubid, OID),
                                                           REQUIRED(3, pnnspid, OID)};

static struct column pg_publication_rel_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, prpubid, OID),
                                                     REQUIRED(3, prrelid, OID), NULLABLE(4, prqual, PG_NODE_TREE),
                                                     NULLABLE(5, prattrs, INT2VECTOR)};

static struct column pg_range_columns[] = {REQUIRED(1, rngtypid, OID),      REQUIRED(2, rngsubtype, OID),
                                           REQUIRED(3, rngmultitypid, OID), REQUIRED(4, rngcollation, OID),
                                           REQUIRED(5, rngsubopc, OID),     REQUIRED(6, rngcanonical, REGPROC),
                                           REQUIRED(7, rngsubdiff, REGPROC)};

static struct column pg_rewrite_columns[] = {REQUIRED(1, oid, OID),
                                             REQUIRED(2, rulename, NAME),
                                             REQUIRED(3, ev_class, OID),
                                             REQUIRED(4, ev_type, CHAR),
                                             REQUIRED(5, ev_enabled, CHAR),
                                             REQUIRED(6, is_instead, BOOL),
                                             REQUIRED(7, ev_qual, PG_NODE_TREE),
                                             REQUIRED(8, ev_action, PG_NODE_TREE)};

static struct column pg_seclabel_columns[] = {REQUIRED(1, objoid, OID), REQUIRED(2, classoid, OID),
                                              REQUIRED(3, objsubid, INT4), REQUIRED(4, provider, TEXT),
                                              REQUIRED(5, label, TEXT)};

static struct column pg_seclabels_columns[] = {
    NULLABLE(1, objoid, OID),       NULLABLE(2, classoid, OID), NULLABLE(3, objsubid, INT4), NULLABLE(4, objtype, TEXT),
    NULLABLE(5, objnamespace, OID), NULLABLE(6, objname, TEXT), NULLABLE(7, provider, TEXT), NULLABLE(8, label, TEXT)};

static struct column pg_shdescription_columns[] = {REQUIRED(1, objoid, OID), REQUIRED(2, classoid, OID),
                                                   REQUIRED(3, description, TEXT)};

static struct column pg_shseclabel_columns[] = {REQUIRED(1, objoid, OID), REQUIRED(2, classoid, OID),
                                                REQUIRED(3, provider, TEXT), REQUIRED(4, label, TEXT)};

static struct column pg_statistic_ext_columns[] = {REQUIRED(1, oid, OID),
                                                   REQUIRED(2, stxrelid, OID),
                                                   REQUIRED(3, stxname, NAME),
                                                   REQUIRED(4, stxnamespace, OID),
                                                   REQUIRED(5, stxowner, OID),
                                                   REQUIRED(6, stxstattarget, INT4),
                                                   REQUIRED(7, stxkeys, INT2VECTOR),
                                                   REQUIRED(8, stxkind, CHAR_ARRAY),
                                                   NULLABLE(9, stxexprs, PG_NODE_TREE)};

static struct column pg_subscription_columns[] = {REQUIRED(1, oid, OID),
                                                  REQUIRED(2, subdbid, OID),
                                                  REQUIRED(3, subskiplsn, PG_LSN),
                                                  REQUIRED(4, subname, NAME),
                                                  REQUIRED(5, subowner, OID),
                                                  REQUIRED(6, subenabled, BOOL),
                                                  REQUIRED(7, subbinary, BOOL),
                                                  REQUIRED(8, substream, BOOL),
                                                  REQUIRED(9, subtwophasestate, CHAR),
                                                  REQUIRED(10, subdisableonerr, BOOL),
                                                  REQUIRED(11, subconninfo, TEXT),
                                                  NULLABLE(12, subslotname, NAME),
                                                  REQUIRED(13, subsynccommit, TEXT),
                                                  REQUIRED(14, subpublications, TEXT_ARRAY)};

static struct column pg_subscription_rel_columns[] = {NULLABLE(1, srsubid, OID), NULLABLE(2, srrelid, OID),
                                                      NULLABLE(3, srsubstate, CHAR), NULLABLE(4, srsublsn, PG_LSN)};

static struct column pg_stat_subscription_columns[] = {NULLABLE(1, subid, OID),
                                                       NULLABLE(2, subname, NAME),
                                                       NULLABLE(3, pid, INT4),
                                                       NULLABLE(4, relid, OID),
                                                       NULLABLE(5, received_lsn, PG_LSN),
                                                       NULLABLE(6, last_msg_send_time, TIMESTAMPTZ),
                                                       NULLABLE(7, last_msg_receipt_time, TIMESTAMPTZ),
                                                       NULLABLE(8, latest_end_lsn, PG_LSN),
                                                       NULLABLE(9, latest_end_time, TIMESTAMPTZ)};

static struct column pg_stat_subscription_stats_columns[] = {
    NULLABLE(1, subid, OID), NULLABLE(2, subname, NAME), NULLABLE(3, apply_error_count, INT8),
    NULLABLE(4, sync_error_count, INT8), NULLABLE(5, stats_reset, TIMESTAMPTZ)};

static struct column cluster_subscriptions_columns[] = {NULLABLE(1, name, TEXT),
                                                        NULLABLE(2, state, TEXT),
                                                        NULLABLE(3, job, INT8),
                                                        NULLABLE(4, position, TEXT),
                                                        NULLABLE(5, complete_until, TIMESTAMPTZ),
                                                        NULLABLE(6, transactions, INT8),
                                                        NULLABLE(7, missing_rows, INT8),
                                                        NULLABLE(8, sqlstate, TEXT),
                                                        NULLABLE(9, error, TEXT)};

static struct column cluster_subscribed_tables_columns[] = {
    NULLABLE(1, subscription, TEXT), NULLABLE(2, schema_name, TEXT), NULLABLE(3, name, TEXT),
    NULLABLE(4, copied, BOOL),       NULLABLE(5, rows_copied, INT8), NULLABLE(6, rows_estimate, INT8)};

static struct column pg_transform_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, trftype, OID),
                                               REQUIRED(3, trflang, OID), REQUIRED(4, trffromsql, REGPROC),
                                               REQUIRED(5, trftosql, REGPROC)};

static struct column pg_trigger_columns[] = {REQUIRED(1, oid, OID),
                                             REQUIRED(2, tgrelid, OID),
                                             REQUIRED(3, tgparentid, OID),
                                             REQUIRED(4, tgname, NAME),
                                             REQUIRED(5, tgfoid, OID),
                                             REQUIRED(6, tgtype, INT2),
                                             REQUIRED(7, tgenabled, CHAR),
                                             REQUIRED(8, tgisinternal, BOOL),
                                             REQUIRED(9, tgconstrrelid, OID),
                                             REQUIRED(10, tgconstrindid, OID),
                                             REQUIRED(11, tgconstraint, OID),
                                             REQUIRED(12, tgdeferrable, BOOL),
                                             REQUIRED(13, tginitdeferred, BOOL),
                                             REQUIRED(14, tgnargs, INT2),
                                             REQUIRED(15, tgattr, INT2VECTOR),
                                             REQUIRED(16, tgargs, BYTEA),
                                             NULLABLE(17, tgqual, PG_NODE_TREE),
                                             NULLABLE(18, tgoldtable, NAME),
                                             NULLABLE(19, tgnewtable, NAME)};

static struct column pg_ts_config_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, cfgname, NAME),
                                               REQUIRED(3, cfgnamespace, OID), REQUIRED(4, cfgowner, OID),
                                               REQUIRED(5, cfgparser, OID)};

static struct column pg_ts_config_map_columns[] = {REQUIRED(1, mapcfg, OID), REQUIRED(2, maptokentype, INT4),
                                                   REQUIRED(3, mapseqno, INT4), REQUIRED(4, mapdict, OID)};

static struct column pg_ts_dict_columns[] = {REQUIRED(1, oid, OID),           REQUIRED(2, dictname, NAME),
                                             REQUIRED(3, dictnamespace, OID), REQUIRED(4, dictowner, OID),
                                             REQUIRED(5, dicttemplate, OID),  NULLABLE(6, dictinitoption, TEXT)};

static struct column pg_ts_parser_columns[] = {REQUIRED(1, oid, OID),
                                               REQUIRED(2, prsname, NAME),
                                               REQUIRED(3, prsnamespace, OID),
                                               REQUIRED(4, prsstart, REGPROC),
                                               REQUIRED(5, prstoken, REGPROC),
                                               REQUIRED(6, prsend, REGPROC),
                                               REQUIRED(7, prsheadline, REGPROC),
                                               REQUIRED(8, prslextype, REGPROC)};

static struct column pg_ts_template_columns[] = {REQUIRED(1, oid, OID), REQUIRED(2, tmplname, NAME),
                                                 REQUIRED(3, tmplnamespace, OID), REQUIRED(4, tmplinit, REGPROC),
                                                 REQUIRED(5, tmpllexize, REGPROC)};

static struct column standard_schemata_columns[] = {NULLABLE(1, catalog_name, NAME),
                                                    NULLABLE(2, schema_name, NAME),
                                                    NULLABLE(3, schema_owner, NAME),
                                                    NULLABLE(4, default_character_set_catalog, NAME),
                                                    NULLABLE(5, default_character_set_schema, NAME),
                                                    NULLABLE(6, default_character_set_name, NAME),
                                                    NULLABLE(7, sql_path, VARCHAR)};

static struct column standard_tables_columns[] = {NULLABLE(1, table_catalog, NAME),
                                                  NULLABLE(2, table_schema, NAME),
                                                  NULLABLE(3, table_name, NAME),
                                                  NULLABLE(4, table_type, VARCHAR),
                                                  NULLABLE(5, self_referencing_column_name, NAME),
                                                  NULLABLE(6, reference_generation, VARCHAR),
                                                  NULLABLE(7, user_defined_type_catalog, NAME),
                                                  NULLABLE(8, user_defined_type_schema, NAME),
                                                  NULLABLE(9, user_defined_type_name, NAME),
                                                  NULLABLE(10, is_insertable_into, VARCHAR),
                                                  NULLABLE(11, is_typed, VARCHAR),
                                                  NULLABLE(12, commit_action, VARCHAR)};

static struct column standard_columns_columns[] = {NULLABLE(1, table_catalog, NAME),
                                                   NULLABLE(2, table_schema, NAME),
                                                   NULLABLE(3, table_name, NAME),
                                                   NULLABLE(4, column_name, NAME),
                                                   NULLABLE(5, ordinal_position, INT4),
                                                   NULLABLE(6, column_default, VARCHAR),
                                                   NULLABLE(7, is_nullable, VARCHAR),
                                                   NULLABLE(8, data_type, VARCHAR),
                                                   NULLABLE(9, character_maximum_length, INT4),
                                                   NULLABLE(10, character_octet_length, INT4),
                                                   NULLABLE(11, numeric_precision, INT4),
                                                   NULLABLE(12, numeric_precision_radix, INT4),
                                                   NULLABLE(13, numeric_scale, INT4),
                                                   NULLABLE(14, datetime_precision, INT4),
                                                   NULLABLE(15, interval_type, VARCHAR),
                                                   NULLABLE(16, interval_precision, INT4),
                                                   NULLABLE(17, character_set_catalog, NAME),
                                                   NULLABLE(18, character_set_schema, NAME),
                                                   NULLABLE(19, character_set_name, NAME),
                                                   NULLABLE(20, collation_catalog, NAME),
                                                   NULLABLE(21, collation_schema, NAME),
                                                   NULLABLE(22, collation_name, NAME),
                                                   NULLABLE(23, domain_catalog, NAME),
                                                   NULLABLE(24, domain_schema, NAME),
                                                   NULLABLE(25, domain_name, NAME),
                                                   NULLABLE(26, udt_catalog, NAME),
                                                   NULLABLE(27, udt_schema, NAME),
                                                   NULLABLE(28, udt_name, NAME),
                                                   NULLABLE(29, scope_catalog, NAME),
                                                   NULLABLE(30, scope_schema, NAME),
                                                   NULLABLE(31, scope_name, NAME),
                                                   NULLABLE(32, maximum_cardinality, INT4),
                                                   NULLABLE(33, dtd_identifier, NAME),
                                                   NULLABLE(34, is_self_referencing, VARCHAR),
                                                   NULLABLE(35, is_identity, VARCHAR),
                                                   NULLABLE(36, identity_generation, VARCHAR),
                                                   NULLABLE(37, identity_start, VARCHAR),
                                                   NULLABLE(38, identity_increment, VARCHAR),
                                                   NULLABLE(39, identity_maximum, VARCHAR),
                                                   NULLABLE(40, identity_minimum, VARCHAR),
                                                   NULLABLE(41, identity_cycle, VARCHAR),
                                                   NULLABLE(42, is_generated, VARCHAR),
                                                   NULLABLE(43, generation_expression, VARCHAR),
                                                   NULLABLE(44, is_updatable, VARCHAR)};

static struct column standard_views_columns[] = {NULLABLE(1, table_catalog, NAME),
                                                 NULLABLE(2, table_schema, NAME),
                                                 NULLABLE(3, table_name, NAME),
                                                 NULLABLE(4, view_definition, VARCHAR),
                                                 NULLABLE(5, check_option, VARCHAR),
                                                 NULLABLE(6, is_updatable, VARCHAR),
                                                 NULLABLE(7, is_insertable_into, VARCHAR),
                                                 NULLABLE(8, is_trigger_updatable, VARCHAR),
                                                 NULLABLE(9, is_trigger_deletable, VARCHAR),
                                                 NULLABLE(10, is_trigger_insertable_into, VARCHAR)};

static struct column standard_sequences_columns[] = {
    NULLABLE(1, sequence_catalog, NAME),  NULLABLE(2, sequence_schema, NAME),
    NULLABLE(3, sequence_name, NAME),     NULLABLE(4, data_type, VARCHAR),
    NULLABLE(5, numeric_precision, INT4), NULLABLE(6, numeric_precision_radix, INT4),
    NULLABLE(7, numeric_scale, INT4),     NULLABLE(8, start_value, VARCHAR),
    NULLABLE(9, minimum_value, VARCHAR),  NULLABLE(10, maximum_value, VARCHAR),
    NULLABLE(11, increment, VARCHAR),     NULLABLE(12, cycle_option, VARCHAR)};

static struct column standard_table_constraints_columns[] = {
    NULLABLE(1, constraint_catalog, NAME),    NULLABLE(2, constraint_schema, NAME),
    NULLABLE(3, constraint_name, NAME),       NULLABLE(4, table_catalog, NAME),
    NULLABLE(5, table_schema, NAME),          NULLABLE(6, table_name, NAME),
    NULLABLE(7, constraint_type, VARCHAR),    NULLABLE(8, is_deferrable, VARCHAR),
    NULLABLE(9, initially_deferred, VARCHAR), NULLABLE(10, enforced, VARCHAR),
    NULLABLE(11, nulls_distinct, VARCHAR)};

static struct column standard_key_column_usage_columns[] = {NULLABLE(1, constraint_catalog, NAME),
                                                            NULLABLE(2, constraint_schema, NAME),
                                                            NULLABLE(3, constraint_name, NAME),
                                                            NULLABLE(4, table_catalog, NAME),
                                                            NULLABLE(5, table_schema, NAME),
                                                            NULLABLE(6, table_name, NAME),
                                                            NULLABLE(7, column_name, NAME),
                                                            NULLABLE(8, ordinal_position, INT4),
                                                            NULLABLE(9, position_in_unique_constraint, INT4)};

static struct column standard_referential_constraints_columns[] = {NULLABLE(1, constraint_catalog, NAME),
                                                                   NULLABLE(2, constraint_schema, NAME),
                                                                   NULLABLE(3, constraint_name, NAME),
                                                                   NULLABLE(4, unique_constraint_catalog, NAME),
                                                                   NULLABLE(5, unique_constraint_schema, NAME),
                                                                   NULLABLE(6, unique_constraint_name, NAME),
                                                                   NULLABLE(7, match_option, VARCHAR),
                                                                   NULLABLE(8, update_rule, VARCHAR),
                                                                   NULLABLE(9, delete_rule, VARCHAR)};

static struct column standard_constraint_column_usage_columns[] = {
    NULLABLE(1, table_catalog, NAME),  NULLABLE(2, table_schema, NAME),       NULLABLE(3, table_name, NAME),
    NULLABLE(4, column_name, NAME),    NULLABLE(5, constraint_catalog, NAME), NULLABLE(6, constraint_schema, NAME),
    NULLABLE(7, constraint_name, NAME)};

static struct column standard_check_constraints_columns[] = {
    NULLABLE(1, constraint_catalog, NAME), NULLABLE(2, constraint_schema, NAME), NULLABLE(3, constraint_name, NAME),
    NULLABLE(4, check_clause, VARCHAR)};

static struct column standard_routines_columns[] = {NULLABLE(1, specific_catalog, NAME),
                                                    NULLABLE(2, specific_schema, NAME),
                                                    NULLABLE(3, specific_name, NAME),
                                                    NULLABLE(4, routine_catalog, NAME),
                                                    NULLABLE(5, routine_schema, NAME),
                                                    NULLABLE(6, routine_name, NAME),
                                                    NULLABLE(7, routine_type, VARCHAR),
                                                    NULLABLE(8, module_catalog, NAME),
                                                    NULLABLE(9, module_schema, NAME),
                                                    NULLABLE(10, module_name, NAME),
                                                    NULLABLE(11, udt_catalog, NAME),
                                                    NULLABLE(12, udt_schema, NAME),
                                                    NULLABLE(13, udt_name, NAME),
                                                    NULLABLE(14, data_type, VARCHAR),
                                                    NULLABLE(15, character_maximum_length, INT4),
                                                    NULLABLE(16, character_octet_length, INT4),
                                                    NULLABLE(17, character_set_catalog, NAME),
                                                    NULLABLE(18, character_set_schema, NAME),
                                                    NULLABLE(19, character_set_name, NAME),
                                                    NULLABLE(20, collation_catalog, NAME),
                                                    NULLABLE(21, collation_schema, NAME),
                                                    NULLABLE(22, collation_name, NAME),
                                                    NULLABLE(23, numeric_precision, INT4),
                                                    NULLABLE(24, numeric_precision_radix, INT4),
                                                    NULLABLE(25, numeric_scale, INT4),
                                                    NULLABLE(26, datetime_precision, INT4),
                                                    NULLABLE(27, interval_type, VARCHAR),
                                                    NULLABLE(28, interval_precision, INT4),
                                                    NULLABLE(29, type_udt_catalog, NAME),
                                                    NULLABLE(30, type_udt_schema, NAME),
                                                    NULLABLE(31, type_udt_name, NAME),
                                                    NULLABLE(32, scope_catalog, NAME),
                                                    NULLABLE(33, scope_schema, NAME),
                                                    NULLABLE(34, scope_name, NAME),
                                                    NULLABLE(35, maximum_cardinality, INT4),
                                                    NULLABLE(36, dtd_identifier, NAME),
                                                    NULLABLE(37, routine_body, VARCHAR),
                                                    NULLABLE(38, routine_definition, VARCHAR),
                                                    NULLABLE(39, external_name, VARCHAR),
                                                    NULLABLE(40, external_language, VARCHAR),
                                                    NULLABLE(41, parameter_style, VARCHAR),
                                                    NULLABLE(42, is_deterministic, VARCHAR),
                                                    NULLABLE(43, sql_data_access, VARCHAR),
                                                    NULLABLE(44, is_null_call, VARCHAR),
                                                    NULLABLE(45, sql_path, VARCHAR),
                                                    NULLABLE(46, schema_level_routine, VARCHAR),
                                                    NULLABLE(47, max_dynamic_result_sets, INT4),
                                                    NULLABLE(48, is_user_defined_cast, VARCHAR),
                                                    NULLABLE(49, is_implicitly_invocable, VARCHAR),
                                                    NULLABLE(50, security_type, VARCHAR),
                                                    NULLABLE(51, to_sql_specific_catalog, NAME),
                                                    NULLABLE(52, to_sql_specific_schema, NAME),
                                                    NULLABLE(53, to_sql_specific_name, NAME),
                                                    NULLABLE(54, as_locator, VARCHAR),
                                                    NULLABLE(55, created, TIMESTAMPTZ),
                                                    NULLABLE(56, last_altered, TIMESTAMPTZ),
                                                    NULLABLE(57, new_savepoint_level, VARCHAR),
                                                    NULLABLE(58, is_udt_dependent, VARCHAR),
                                                    NULLABLE(59, result_cast_from_data_type, VARCHAR),
                                                    NULLABLE(60, result_cast_as_locator, VARCHAR),
                                                    NULLABLE(61, result_cast_char_max_length, INT4),
                                                    NULLABLE(62, result_cast_char_octet_length, INT4),
                                                    NULLABLE(63, result_cast_char_set_catalog, NAME),
                                                    NULLABLE(64, result_cast_char_set_schema, NAME),
                                                    NULLABLE(65, result_cast_char_set_name, NAME),
                                                    NULLABLE(66, result_cast_collation_catalog, NAME),
                                                    NULLABLE(67, result_cast_collation_schema, NAME),
                                                    NULLABLE(68, result_cast_collation_name, NAME),
                                                    NULLABLE(69, result_cast_numeric_precision, INT4),
                                                    NULLABLE(70, result_cast_numeric_precision_radix, INT4),
                                                    NULLABLE(71, result_cast_numeric_scale, INT4),
                                                    NULLABLE(72, result_cast_datetime_precision, INT4),
                                                    NULLABLE(73, result_cast_interval_type, VARCHAR),
                                                    NULLABLE(74, result_cast_interval_precision, INT4),
                                                    NULLABLE(75, result_cast_type_udt_catalog, NAME),
                                                    NULLABLE(76, result_cast_type_udt_schema, NAME),
                                                    NULLABLE(77, result_cast_type_udt_name, NAME),
                                                    NULLABLE(78, result_cast_scope_catalog, NAME),
                                                    NULLABLE(79, result_cast_scope_schema, NAME),
                                                    NULLABLE(80, result_cast_scope_name, NAME),
                                                    NULLABLE(81, result_cast_maximum_cardinality, INT4),
                                                    NULLABLE(82, result_cast_dtd_identifier, NAME)};

static struct column standard_triggers_columns[] = {NULLABLE(1, trigger_catalog, NAME),
                                                    NULLABLE(2, trigger_schema, NAME),
                                                    NULLABLE(3, trigger_name, NAME),
                                                    NULLABLE(4, event_manipulation, VARCHAR),
                                                    NULLABLE(5, event_object_catalog, NAME),
                                                    NULLABLE(6, event_object_schema, NAME),
                                                    NULLABLE(7, event_object_table, NAME),
                                                    NULLABLE(8, action_order, INT4),
                                                    NULLABLE(9, action_condition, VARCHAR),
                                                    NULLABLE(10, action_statement, VARCHAR),
                                                    NULLABLE(11, action_orientation, VARCHAR),
                                                    NULLABLE(12, action_timing, VARCHAR),
                                                    NULLABLE(13, action_reference_old_table, NAME),
                                                    NULLABLE(14, action_reference_new_table, NAME),
                                                    NULLABLE(15, action_reference_old_row, NAME),
                                                    NULLABLE(16, action_reference_new_row, NAME),
                                                    NULLABLE(17, created, TIMESTAMPTZ)};

static struct column cluster_nodes_columns[] = {NULLABLE(1, id, INT8),         NULLABLE(2, address, TEXT),
                                                NULLABLE(3, membership, TEXT), NULLABLE(4, zone, TEXT),
                                                NULLABLE(5, region, TEXT),     NULLABLE(6, is_local, BOOL)};

static struct column cluster_regions_columns[] = {NULLABLE(1, region, TEXT), NULLABLE(2, zones, INT8),
                                                  NULLABLE(3, nodes, INT8), NULLABLE(4, nodes_up, INT8)};

static struct column cluster_homes_columns[] = {NULLABLE(1, table_name, TEXT), NULLABLE(2, database, TEXT),
                                                NULLABLE(3, some_keys, BOOL),  NULLABLE(4, home, TEXT),
                                                NULLABLE(5, survive, TEXT),    NULLABLE(6, every_region, BOOL),
                                                NULLABLE(7, state, TEXT),      NULLABLE(8, reason, TEXT)};

static struct column cluster_tables_columns[] = {NULLABLE(1, id, INT8), NULLABLE(2, name, TEXT),
                                                 NULLABLE(3, internal, BOOL), NULLABLE(4, partitions, INT8)};

static struct column cluster_partitions_columns[] = {NULLABLE(1, id, INT8),          NULLABLE(2, table_name, TEXT),
                                                     NULLABLE(3, range_start, TEXT), NULLABLE(4, range_end, TEXT),
                                                     NULLABLE(5, leader, INT8),      NULLABLE(6, replicas, INT8_ARRAY)};

static struct column cluster_placements_columns[] = {
    NULLABLE(1, schema_name, TEXT), NULLABLE(2, name, TEXT),           NULLABLE(3, partitioning, TEXT),
    NULLABLE(4, key, TEXT_ARRAY),   NULLABLE(5, colocated_with, TEXT), NULLABLE(6, replicas, TEXT),
    NULLABLE(7, table_name, TEXT),  NULLABLE(8, options, TEXT_ARRAY)};

static struct column cluster_index_placements_columns[] = {NULLABLE(1, schema_name, TEXT), NULLABLE(2, name, TEXT),
                                                           NULLABLE(3, relation, TEXT),
                                                           NULLABLE(4, options, TEXT_ARRAY)};

static struct column cluster_continuous_views_columns[] = {NULLABLE(1, schema_name, TEXT),
                                                           NULLABLE(2, name, TEXT),
                                                           NULLABLE(3, job, INT8),
                                                           NULLABLE(4, checkpoints, INT8),
                                                           NULLABLE(5, complete_until, TIMESTAMPTZ),
                                                           NULLABLE(6, lag, INTERVAL),
                                                           NULLABLE(7, watermark, TIMESTAMPTZ),
                                                           NULLABLE(8, input_rows, INT8),
                                                           NULLABLE(9, late_rows, INT8),
                                                           NULLABLE(10, skipped_rows, INT8),
                                                           NULLABLE(11, rejected_rows, INT8),
                                                           NULLABLE(12, set_aside_rows, INT8),
                                                           NULLABLE(13, paused, BOOL)};

static struct column cluster_continuous_view_nodes_columns[] = {NULLABLE(1, schema_name, TEXT),
                                                                NULLABLE(2, name, TEXT),
                                                                NULLABLE(3, node, INT8),
                                                                NULLABLE(4, checkpoints, INT8),
                                                                NULLABLE(5, last_checkpoint, INT8),
                                                                NULLABLE(6, tasks, INT8),
                                                                NULLABLE(7, input_rows, INT8),
                                                                NULLABLE(8, received_rows, INT8),
                                                                NULLABLE(9, output_rows, INT8)};

static struct column cluster_locks_columns[] = {
    NULLABLE(1, table_name, TEXT), NULLABLE(2, key, BYTEA),    NULLABLE(3, range_end, BYTEA),
    NULLABLE(4, mode, TEXT),       NULLABLE(5, granted, BOOL), NULLABLE(6, transaction, NUMERIC),
    NULLABLE(7, node, INT8),       NULLABLE(8, age, INTERVAL), NULLABLE(9, blocked_by, NUMERIC)};

static struct column cluster_holds_columns[] = {NULLABLE(1, name, TEXT),    NULLABLE(2, table_name, TEXT),
                                                NULLABLE(3, state, TEXT),   NULLABLE(4, since, TIMESTAMPTZ),
                                                NULLABLE(5, age, INTERVAL), NULLABLE(6, retention, INTERVAL),
                                                NULLABLE(7, bytes, INT8),   NULLABLE(8, bytes_limit, INT8)};

static struct column cluster_sizes_columns[] = {NULLABLE(1, project, TEXT),       NULLABLE(2, kind, TEXT),
                                                NULLABLE(3, database_name, TEXT), NULLABLE(4, name, TEXT),
                                                NULLABLE(5, part_of, TEXT),       NULLABLE(6, bytes, INT8)};

static struct column cluster_ageing_columns[] = {NULLABLE(1, schema_name, TEXT),
                                                 NULLABLE(2, name, TEXT),
                                                 NULLABLE(3, state, TEXT),
                                                 NULLABLE(4, reason, TEXT),
                                                 NULLABLE(5, behind_since, TIMESTAMPTZ),
                                                 NULLABLE(6, partition_every, INTERVAL),
                                                 NULLABLE(7, keep, INTERVAL),
                                                 NULLABLE(8, partitions_ahead, INT4),
                                                 NULLABLE(9, ttl_column, TEXT),
                                                 NULLABLE(10, ttl_after, INTERVAL),
                                                 NULLABLE(11, time_zone, TEXT),
                                                 NULLABLE(12, partitions, INT4),
                                                 NULLABLE(13, made_until, TIMESTAMPTZ),
                                                 NULLABLE(14, next_partition, TEXT),
                                                 NULLABLE(15, next_removal, TIMESTAMPTZ),
                                                 NULLABLE(16, due_partitions, INT4),
                                                 NULLABLE(17, due_rows, INT8)};

static struct column cluster_progress_columns[] = {
    NULLABLE(1, pid, INT4),       NULLABLE(2, datid, OID),        NULLABLE(3, datname, NAME),
    NULLABLE(4, relid, OID),      NULLABLE(5, command, TEXT),     NULLABLE(6, phase, TEXT),
    NULLABLE(7, rows_read, INT8), NULLABLE(8, keys_stored, INT8), NULLABLE(9, rows_total, INT8)};

static struct column pg_stat_progress_copy_columns[] = {NULLABLE(1, pid, INT4),
                                                        NULLABLE(2, datid, OID),
                                                        NULLABLE(3, datname, NAME),
                                                        NULLABLE(4, relid, OID),
                                                        NULLABLE(5, command, TEXT),
                                                        NULLABLE(6, type, TEXT),
                                                        NULLABLE(7, bytes_processed, INT8),
                                                        NULLABLE(8, bytes_total, INT8),
                                                        NULLABLE(9, tuples_processed, INT8),
                                                        NULLABLE(10, tuples_excluded, INT8)};

static struct column pg_stat_progress_create_index_columns[] = {NULLABLE(1, pid, INT4),
                                                                NULLABLE(2, datid, OID),
                                                                NULLABLE(3, datname, NAME),
                                                                NULLABLE(4, relid, OID),
                                                                NULLABLE(5, index_relid, OID),
                                                                NULLABLE(6, command, TEXT),
                                                                NULLABLE(7, phase, TEXT),
                                                                NULLABLE(8, lockers_total, INT8),
                                                                NULLABLE(9, lockers_done, INT8),
                                                                NULLABLE(10, current_locker_pid, INT8),
                                                                NULLABLE(11, blocks_total, INT8),
                                                                NULLABLE(12, blocks_done, INT8),
                                                                NULLABLE(13, tuples_total, INT8),
                                                                NULLABLE(14, tuples_done, INT8),
                                                                NULLABLE(15, partitions_total, INT8),
                                                                NULLABLE(16, partitions_done, INT8)};

static struct column cluster_jobs_columns[] = {NULLABLE(1, id, INT8),           NULLABLE(2, type, TEXT),
                                               NULLABLE(3, state, TEXT),        NULLABLE(4, submitted, TIMESTAMPTZ),
                                               NULLABLE(5, ended, TIMESTAMPTZ), NULLABLE(6, input, TEXT),
                                               NULLABLE(7, output, TEXT),       NULLABLE(8, tasks, INT8),
                                               NULLABLE(9, tasks_done, INT8),   NULLABLE(10, error, TEXT)};

static struct column cluster_job_attempts_columns[] = {
    NULLABLE(1, job, INT8),  NULLABLE(2, stage, TEXT), NULLABLE(3, task, INT8),  NULLABLE(4, attempt, INT8),
    NULLABLE(5, node, INT8), NULLABLE(6, state, TEXT), NULLABLE(7, error, TEXT), NULLABLE(8, log, TEXT)};

static struct column cluster_job_counters_columns[] = {NULLABLE(1, job, INT8), NULLABLE(2, name, TEXT),
                                                       NULLABLE(3, value, INT8)};

static struct column cluster_column_cache_columns[] = {NULLABLE(1, source, TEXT), NULLABLE(2, column_number, INT8),
                                                       NULLABLE(3, rows, INT8), NULLABLE(4, bytes, INT8),
                                                       NULLABLE(5, hits, INT8)};

#define COUNT(list) (sizeof(list) / sizeof *(list))

/* A relation's `produce` is not told its relation, so each gets a function that knows its columns. */
#define PRODUCER(name)                                                                                 \
    static bool produce_##name(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows,    \
                               struct sql_error *err)                                                  \
    {                                                                                                  \
        _Static_assert(COUNT(name##_columns) <= SYSTEM_COLUMNS_MAX, "a row of " #name " fits a scan"); \
        struct system_scan scan;                                                                       \
        system_scan_init(&scan, txn, arena, rows, err);                                                \
        scan.columns = name##_columns;                                                                 \
        scan.column_count = COUNT(name##_columns);                                                     \
        return name##_rows(&scan);                                                                     \
    }
#define CATALOG_PRODUCER(number, name)  PRODUCER(name)
#define STANDARD_PRODUCER(number, name) PRODUCER(standard_##name)
#define CLUSTER_PRODUCER(number, name)  PRODUCER(cluster_##name)
FILLED_CATALOGS(CATALOG_PRODUCER)
STANDARD_VIEWS(STANDARD_PRODUCER)
CLUSTER_VIEWS(CLUSTER_PRODUCER)

bool produce_nothing(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows, struct sql_error *err)
{
    return true;
}

#define RELATION(number, schema, relation_name, list, producer) \
    &(const struct relation){.oid = (number),                   \
                             .kind = OBJECT_VIRTUAL,            \
                             .namespace_oid = (schema),         \
                             .name = (relation_name),           \
                             .columns = (list),                 \
                             .column_count = COUNT(list),       \
                             .last_number = COUNT(list),        \
                             .produce = (producer)},
#define FILLED(number, name) RELATION(number, OID_NAMESPACE_CATALOG, #name, name##_columns, produce_##name)
#define EMPTY(number, name)  RELATION(number, OID_NAMESPACE_CATALOG, #name, name##_columns, produce_nothing)
#define STANDARD(number, name) \
    RELATION(number, OID_NAMESPACE_INFORMATION, #name, standard_##name##_columns, produce_standard_##name)
#define CLUSTER(number, name) \
    RELATION(number, OID_NAMESPACE_CAIRN, #name, cluster_##name##_columns, produce_cluster_##name)

static const struct relation *const relations[] = {FILLED_CATALOGS(FILLED) EMPTY_CATALOGS(EMPTY)
                                                       STANDARD_VIEWS(STANDARD) CLUSTER_VIEWS(CLUSTER)};

const struct relation *system_defined_relation(size_t index)
{
    if (index < COUNT(relations)) return relations[index];
    index -= COUNT(relations);
    if (index < catalog_view_count) return catalog_views[index];
    index -= catalog_view_count;
    return index < standard_view_count ? standard_views[index] : NULL;
}
