-- A service for 1,000 tenants. Every key and index begins with the tenant, and a transaction stays within one.
CREATE TABLE projects (tenant int, id int, name text NOT NULL, tasks int NOT NULL, PRIMARY KEY (tenant, id));
CREATE TABLE tasks (tenant int, id bigserial, project int NOT NULL, title text NOT NULL, PRIMARY KEY (tenant, id),
    FOREIGN KEY (tenant, project) REFERENCES projects);
INSERT INTO projects SELECT t, p, 'project ' || p, 5 FROM generate_series(1, 1000) t, generate_series(1, 10) p;
INSERT INTO tasks (tenant, project, title) SELECT tenant, id, md5(name || n) FROM projects, generate_series(1, 5) n;
CREATE INDEX ON tasks (tenant, project);
ANALYZE;
