require "test_helper"
require "net/http"

class FilesTest < ActiveSupport::TestCase
  def attach(content)
    customers(:first).picture.attach(io: StringIO.new(content), filename: "é.txt", content_type: "text/plain")
    customers(:first).reload.picture
  end

  test "an attachment is stored, read and purged" do
    picture = attach("some text")
    key = picture.key
    assert_equal ["some text", "text"], [picture.download, picture.service.download_chunk(key, 5..8)]
    picture.purge
    assert_not ActiveStorage::Blob.service.exist?(key)
  end

  test "a large one goes in parts" do
    content = Random.new(1).bytes(11.megabytes)
    attach(content).open { |file| assert content == file.read }
  end

  test "a browser downloads by a signed URL" do
    response = Net::HTTP.get_response(URI(attach("some text").url(disposition: :attachment)))
    assert_equal ["some text", "text/plain"], [response.body, response["Content-Type"]]
    assert_match(/\Aattachment;.*%C3%A9\.txt/, response["Content-Disposition"])
  end

  test "a browser uploads directly, and only what it has announced" do
    blob = ActiveStorage::Blob.create_before_direct_upload!(filename: "a.txt", byte_size: 4, content_type: "text/plain",
                                                            checksum: Digest::MD5.base64digest("good"))
    url = URI(blob.service_url_for_direct_upload)
    codes = %w[evil good].map do |body|
      Net::HTTP.start(url.host, url.port, use_ssl: url.scheme == "https") do |http|
        http.put(url.request_uri, body, blob.service_headers_for_direct_upload.compact).code
      end
    end
    assert_equal [%w[400 200], "good"], [codes, blob.download]
  end
end
