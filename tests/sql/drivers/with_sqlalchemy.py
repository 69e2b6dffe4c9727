"""SQLAlchemy: creates a schema, uses its ORM, and drops the schema again."""
# SPDX-License-Identifier: Apache-2.0
from typing import Any

from sqlalchemy import Column, Enum, ForeignKey, Integer, String, create_engine, func, inspect
from sqlalchemy.dialects.postgresql import JSONB, insert
from sqlalchemy.orm import Session, declarative_base, joinedload, relationship

Base: Any = declarative_base()


class Author(Base):
    __tablename__ = "author"
    id = Column(Integer, primary_key=True)
    name = Column(String(40), unique=True, nullable=False)
    books = relationship("Book", cascade="all, delete-orphan")


class Book(Base):
    __tablename__ = "book"
    id = Column(Integer, primary_key=True)
    author_id = Column(ForeignKey("author.id"), index=True)
    cover = Column(Enum("hard", "soft", name="cover"))
    facts = Column(JSONB)


engine = create_engine("postgresql+psycopg2://")
Base.metadata.create_all(engine)
with Session(engine) as session:
    books = [Book(cover="hard", facts={"pages": 10}), Book(cover="soft", facts={"pages": 20})]
    session.add_all([Author(name="first", books=books), Author(name="second")])
    session.commit()
    counts = session.query(Author.name, func.count(Book.id)).outerjoin(Book).group_by(Author.name).order_by(Author.name)
    assert counts.all() == [("first", 2), ("second", 0)]
    assert session.query(Book.cover).filter(Book.facts["pages"].as_integer() > 15).scalar() == "soft"
    upsert = insert(Author).values(name="second").on_conflict_do_update(index_elements=["name"], set_={"name": "third"})
    session.execute(upsert)
    session.delete(session.query(Author).options(joinedload(Author.books)).filter_by(name="first").one())
    session.commit()
    assert (session.query(Book).count(), session.query(Author.name).with_for_update().scalar()) == (0, "third")
assert inspect(engine).get_foreign_keys("book")[0]["referred_table"] == "author"
assert [column["name"] for column in inspect(engine).get_columns("book")] == ["id", "author_id", "cover", "facts"]
Base.metadata.drop_all(engine)
assert not inspect(engine).has_table("book")
