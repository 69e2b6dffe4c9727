test:
  url: <%= ENV.fetch("DATABASE_URL") %>
