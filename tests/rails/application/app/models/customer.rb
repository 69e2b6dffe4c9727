class Customer < ActiveRecord::Base
  has_many :orders, dependent: :destroy
  has_one_attached :picture

  attribute :trial, :interval
  validates :name, presence: true, uniqueness: { case_sensitive: false }
  validates :email, uniqueness: { case_sensitive: false }
end
