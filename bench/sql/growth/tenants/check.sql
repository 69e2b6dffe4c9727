SELECT 'tasks', count(*) FROM tasks HAVING count(*) <> 50000 + :add_task;
SELECT 'the tasks of project', tenant, id FROM projects p
    LEFT JOIN (SELECT tenant, project AS id, count(*) AS found FROM tasks GROUP BY 1, 2) s USING (tenant, id)
    WHERE found IS DISTINCT FROM p.tasks;
