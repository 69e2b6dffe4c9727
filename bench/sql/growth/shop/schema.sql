-- A shop, as a framework would create it: serial ids, a foreign key and four secondary indexes.
CREATE TABLE customers (id serial PRIMARY KEY, email text NOT NULL UNIQUE, name text NOT NULL);
CREATE TABLE products (id serial PRIMARY KEY, category int NOT NULL, name text NOT NULL, price int NOT NULL, stock int NOT NULL);
CREATE TABLE orders (id bigserial PRIMARY KEY, customer int NOT NULL REFERENCES customers, product int NOT NULL,
    amount int NOT NULL, placed timestamptz NOT NULL DEFAULT now());
INSERT INTO customers (email, name) SELECT n || '@example.com', 'customer ' || n FROM generate_series(1, 10000) n;
INSERT INTO products (category, name, price, stock) SELECT n % 1000, md5(n::text), 1 + n % 97, 999995 FROM generate_series(1, 10000) n;
INSERT INTO orders (customer, product, amount) SELECT 1 + n * 7 % 10000, 1 + n * 13 % 10000, 1 FROM generate_series(1, 50000) n;
CREATE INDEX ON products (category);
CREATE INDEX ON orders (customer);
CREATE INDEX ON orders (product);
ANALYZE;
