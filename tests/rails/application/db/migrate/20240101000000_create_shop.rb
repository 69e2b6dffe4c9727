class CreateShop < ActiveRecord::Migration[6.1]
  def change
    enable_extension "citext"
    enable_extension "pgcrypto"
    create_table :customers do |t|
      t.string :name, null: false
      t.citext :email, null: false, index: { unique: true }
      t.interval :trial, default: "P3Y"
      t.jsonb :preferences, default: { news: false }
      t.string :tags, array: true, default: []
      t.integer :orders_count, default: 0, null: false
      t.integer :lock_version, default: 0
      t.timestamps
      t.index "lower(name)", unique: true
    end
    create_table :orders, id: :uuid do |t|
      t.references :customer, null: false, foreign_key: true
      t.decimal :total, precision: 8, scale: 2
      t.check_constraint "total >= 0", name: "total_is_positive"
    end
  end
end
