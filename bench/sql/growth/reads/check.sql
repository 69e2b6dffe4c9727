SELECT 'likes', sum(likes) FROM articles HAVING sum(likes) <> :liked;
