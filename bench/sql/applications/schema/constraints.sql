-- What needs all rows: foreign keys and sequences. Also the views, routines and policies.
ALTER TABLE statuses ADD FOREIGN KEY (in_reply_to_id) REFERENCES statuses ON DELETE SET NULL;
ALTER TABLE statuses ADD FOREIGN KEY (reblog_of_id) REFERENCES statuses ON DELETE CASCADE;
ALTER TABLE favourites ADD FOREIGN KEY (status_id) REFERENCES statuses ON DELETE CASCADE;
ALTER TABLE favourites ADD FOREIGN KEY (account_id) REFERENCES accounts ON DELETE CASCADE;
ALTER TABLE statuses_tags ADD FOREIGN KEY (status_id) REFERENCES statuses ON DELETE CASCADE;
ALTER TABLE issues ADD FOREIGN KEY (project_id) REFERENCES projects ON DELETE CASCADE;
ALTER TABLE issue_assignees ADD FOREIGN KEY (issue_id) REFERENCES issues ON DELETE CASCADE;
ALTER TABLE orders ADD FOREIGN KEY (customer_id) REFERENCES customers DEFERRABLE INITIALLY DEFERRED;
ALTER TABLE order_items ADD FOREIGN KEY (order_id) REFERENCES orders ON DELETE CASCADE;
ALTER TABLE order_items ADD FOREIGN KEY (product_id) REFERENCES products;
ALTER TABLE comments ADD FOREIGN KEY (task_id) REFERENCES tasks ON DELETE CASCADE;
SELECT setval(pg_get_serial_sequence(name, 'id'), 200000) FROM unnest(ARRAY['accounts', 'statuses', 'follows', 'favourites',
    'issues', 'label_links', 'posts', 'orders', 'order_items', 'tasks', 'comments', 'jobs']) name;

CREATE VIEW order_summaries AS SELECT o.id, o.customer_id, o.created, c.email, count(i.id) AS items, sum(i.quantity * i.price) AS amount
    FROM orders o JOIN customers c ON c.id = o.customer_id LEFT JOIN order_items i ON i.order_id = o.id GROUP BY o.id, c.id;
CREATE VIEW customer_totals AS SELECT customer_id, count(*) AS orders, sum(total) AS spent FROM orders GROUP BY customer_id;
CREATE VIEW latest_orders AS SELECT DISTINCT ON (customer_id) * FROM orders ORDER BY customer_id, created DESC;
CREATE VIEW numbered_orders AS SELECT *, row_number() OVER (PARTITION BY customer_id ORDER BY created) AS number FROM orders;
CREATE VIEW activity AS SELECT 'post' AS kind, id::bigint, user_id, created_at FROM posts
    UNION ALL SELECT 'event', id, user_id, at::timestamp FROM events;

CREATE ROLE web_user;
GRANT ALL ON organizations, memberships, tasks, comments, files, file_shares, pages, tasks_id_seq, comments_id_seq TO web_user;
CREATE FUNCTION me() RETURNS int STABLE LANGUAGE sql
    AS $$ SELECT (nullif(current_setting('request.jwt.claims', true), '')::jsonb ->> 'sub')::int $$;
CREATE FUNCTION my_organizations() RETURNS SETOF int STABLE SECURITY DEFINER LANGUAGE sql
    AS $$ SELECT organization_id FROM memberships WHERE user_id = me() $$;
CREATE FUNCTION open_tasks() RETURNS SETOF tasks STABLE LANGUAGE sql AS $$ SELECT * FROM tasks WHERE NOT done $$;
CREATE FUNCTION comment_count(task tasks) RETURNS bigint STABLE LANGUAGE sql
    AS $$ SELECT count(*) FROM comments WHERE task_id = task.id $$;
CREATE FUNCTION with_tax(net numeric) RETURNS numeric IMMUTABLE LANGUAGE sql AS $$ SELECT round(net * 1.19, 2) $$;
CREATE FUNCTION find_orders(customer int, wanted order_status DEFAULT NULL, since timestamptz DEFAULT NULL)
RETURNS SETOF orders STABLE LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY SELECT * FROM orders WHERE (customer IS NULL OR customer_id = customer)
        AND (wanted IS NULL OR status = wanted) AND (since IS NULL OR created >= since) ORDER BY id DESC LIMIT 20;
END $$;
CREATE FUNCTION place_order(customer int, wanted int[]) RETURNS numeric LANGUAGE plpgsql AS $$
DECLARE
    new_id int;
    product record;
    amount numeric := 0;
BEGIN
    INSERT INTO orders (customer_id, status, total, created) VALUES (customer, 'pending', 0, '2024-12-20') RETURNING id INTO new_id;
    FOR product IN SELECT id, price FROM products WHERE id = ANY (wanted) ORDER BY id FOR UPDATE LOOP
        UPDATE products SET stock = stock - 1 WHERE id = product.id;
        INSERT INTO order_items (order_id, product_id, quantity, price) VALUES (new_id, product.id, 1, product.price);
        amount := amount + product.price;
    END LOOP;
    UPDATE orders SET total = amount WHERE id = new_id;
    RETURN amount;
END $$;
CREATE FUNCTION count_post() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    UPDATE users SET post_count = post_count + 1 WHERE id = NEW.user_id;
    RETURN NEW;
END $$;
CREATE TRIGGER count_post AFTER INSERT ON posts FOR EACH ROW EXECUTE FUNCTION count_post();

ALTER TABLE organizations ENABLE ROW LEVEL SECURITY;
ALTER TABLE tasks ENABLE ROW LEVEL SECURITY;
ALTER TABLE comments ENABLE ROW LEVEL SECURITY;
ALTER TABLE files ENABLE ROW LEVEL SECURITY;
CREATE POLICY members ON organizations USING (id IN (SELECT my_organizations()));
CREATE POLICY members ON tasks USING (organization_id IN (SELECT organization_id FROM memberships WHERE user_id = (SELECT me())));
CREATE POLICY readers ON comments USING (EXISTS (SELECT 1 FROM tasks WHERE tasks.id = comments.task_id));
CREATE POLICY owners ON files USING (owner_id = me());
CREATE POLICY everyone ON files FOR SELECT USING (is_public);
CREATE POLICY guests ON files FOR SELECT USING (EXISTS (SELECT 1 FROM file_shares s WHERE s.file_id = files.id AND s.user_id = me()));
