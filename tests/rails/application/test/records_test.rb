require "test_helper"

class RecordsTest < ActiveSupport::TestCase
  test "fixtures are loaded with their references" do
    assert_equal [9.5], customers(:first).orders.pluck(:total)
  end

  test "uniqueness ignores case" do
    customer = Customer.new(name: "FIRST", email: "FIRST@example.com")
    assert_not customer.valid?
    assert_equal %i[name email], customer.errors.attribute_names
    assert_raises(ActiveRecord::RecordNotUnique) { customer.save!(validate: false) }
  end

  test "defaults are read from the catalog" do
    assert_equal [3.years, { "news" => false }, []], Customer.new.values_at(:trial, :preferences, :tags)
  end

  test "a violated constraint ends only its savepoint" do
    assert_raises(ActiveRecord::InvalidForeignKey) { Customer.transaction(requires_new: true) { Customer.delete_all } }
    assert_raises(ActiveRecord::StatementInvalid) { orders(:small).update!(total: -1) }
    customers(:first).orders.create!(total: 1)
    assert_equal 2, customers(:first).reload.orders_count
  end

  test "a stale record is not saved" do
    stale = Customer.find(customers(:first).id)
    customers(:first).with_lock { customers(:first).update!(tags: %w[new]) }
    assert_raises(ActiveRecord::StaleObjectError) { stale.update!(tags: %w[old]) }
  end

  test "an upsert finds its index" do
    row = { name: "Renamed", email: "First@example.com", created_at: Time.current, updated_at: Time.current }
    Customer.upsert_all([row], unique_by: :email)
    assert_equal %w[Renamed], Customer.pluck(:name)
  end
end
