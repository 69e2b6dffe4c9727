-- sent: prepared

-- an entity with its eager relations
select i1_0.id, i1_0.quantity, o1_0.id, o1_0.total, c1_0.id, c1_0.email, r1_0.id, r1_0.email, p1_0.id, p1_0.name from order_items i1_0
left join orders o1_0 on o1_0.id=i1_0.order_id left join customers c1_0 on c1_0.id=o1_0.customer_id
left join customers r1_0 on r1_0.id=c1_0.referrer_id left join products p1_0 on p1_0.id=i1_0.product_id where i1_0.id=`70000 + n`;
-- join fetch
select distinct o1_0.id, o1_0.total, i1_0.id, i1_0.price, p1_0.name from orders o1_0 join order_items i1_0 on o1_0.id=i1_0.order_id
join products p1_0 on p1_0.id=i1_0.product_id where o1_0.customer_id=`200 + n` order by o1_0.id, i1_0.id;
-- a fetch by subselect
select i1_0.order_id, i1_0.id from order_items i1_0 where i1_0.order_id in (select o1_0.id from orders o1_0
where o1_0.created between `'2024-10-01'` and `'2024-10-02'`);
-- optional filters
select o1_0.id, o1_0.total from orders o1_0 where (`700 + n`::int is null or o1_0.customer_id=`700 + n`)
and (`None`::varchar is null or o1_0.coupon=`None`) order by o1_0.created desc, o1_0.id offset `0` rows fetch first `20` rows only;
-- optional filters by coalesce
select c1_0.id from customers c1_0 where c1_0.email=coalesce(`f'c{n + 5}@example.com'`, c1_0.email) and c1_0.country=coalesce(`None`, c1_0.country);
-- a page's count with a needless join
select count(o1_0.id) from orders o1_0 left join customers c1_0 on c1_0.id=o1_0.customer_id where o1_0.created>=`'2024-12-01'`;
-- a page ordered by a relation
select o1_0.id, c1_0.email from orders o1_0 join customers c1_0 on c1_0.id=o1_0.customer_id order by c1_0.email, o1_0.id
offset `40` rows fetch first `20` rows only;
-- the row with the maximum
select o1_0.id from orders o1_0 where o1_0.customer_id=`3 + n % 3` and o1_0.created=(select max(o2_0.created) from orders o2_0
where o2_0.customer_id=o1_0.customer_id);
-- size() of a collection
select c1_0.id from customers c1_0 where c1_0.referrer_id<`100` and (select count(1) from orders o1_0 where c1_0.id=o1_0.customer_id)>`20`;
-- member of
select o1_0.id from orders o1_0 where o1_0.created>`'2024-12-10'` and `7` in (select i1_0.product_id from order_items i1_0 where o1_0.id=i1_0.order_id);
-- a table for each class
select a1_0.id, a1_0.clazz_ from (select id, author_id, 1 as clazz_ from issues union all select id, user_id, 2 as clazz_ from posts) a1_0
join users u1_0 on u1_0.id=a1_0.author_id where lower(u1_0.username)=`f'member{n + 800}'`;
-- a key of a wider type
select o1_0.id, o1_0.total from orders o1_0 where o1_0.customer_id=`800 + n`::bigint and o1_0.total>`1`::float8;
-- a flush with versions
BEGIN;
update customers set name=`f'Renamed {n}'`, version=`1` where id=`5000 + n` and version=`0`;
insert into orders (customer_id, status, total, created) values (`5000 + n`, 'pending', `'19.90'`, `'2024-12-20'`) returning id;
delete from order_items where order_id=`20000 + n`;
COMMIT;
-- a bulk delete with a join
delete from order_items i1_0 where exists(select 1 from orders o1_0 where o1_0.id=i1_0.order_id and o1_0.customer_id=`6000 + n`);
