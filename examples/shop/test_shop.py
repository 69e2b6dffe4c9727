"""Run these tests with: cairn run --setup 'python3 shop.py' -- python3 -m unittest"""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import unittest

import psycopg2
import shop


class ShopTest(unittest.TestCase):
    def setUp(self) -> None:
        """Each test begins with what the set-up command has left."""
        subprocess.run(["cairn", "run", "--reset"], check=True)
        shop.cache.connection_pool.disconnect()

    def test_an_order_lowers_the_cached_stock(self) -> None:
        self.assertEqual(shop.in_stock("lamp"), 10)
        shop.order("lamp", 3)
        self.assertEqual(shop.in_stock("lamp"), 7)

    def test_an_order_gets_a_receipt(self) -> None:
        self.assertEqual(shop.order("lamp", 2), 1)
        shop.write_next_receipt()
        self.assertEqual(shop.files.get_object(Bucket="receipts", Key="1.txt")["Body"].read(), b"2 x lamp")

    def test_nothing_is_sold_twice(self) -> None:
        shop.order("lamp", 10)
        with self.assertRaises(psycopg2.IntegrityError):
            shop.order("lamp", 1)
        self.assertEqual(shop.query("SELECT count(*) FROM orders"), [(1,)])
