"""Django: migrates its built-in applications, uses their models, and migrates back."""
# SPDX-License-Identifier: Apache-2.0
import django
from django.apps import apps
from django.conf import settings
from django.core.management import call_command
from django.db import IntegrityError, connection, transaction
from django.db.models import Count, Exists, F, OuterRef

APPLICATIONS = ("contenttypes", "auth", "admin", "sessions", "sites", "flatpages", "redirects")
settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "cairn"}},
                   INSTALLED_APPS=[f"django.contrib.{name}" for name in APPLICATIONS], USE_TZ=True, SECRET_KEY="test")
django.setup()
call_command("migrate", verbosity=0)
User, Group, Permission = (apps.get_model("auth", name) for name in ("User", "Group", "Permission"))

users = User.objects.bulk_create(User(username=f"user{i}", email=f"u{i}@example.org") for i in range(30))
assert [user.id for user in users] == list(range(1, 31))
staff, created = Group.objects.get_or_create(name="staff")
staff.user_set.add(*users[:5])
staff.permissions.set(Permission.objects.filter(content_type__app_label="auth", codename__startswith="view_"))
assert created and users[0].has_perm("auth.view_user") and not users[9].has_perm("auth.view_user")
assert list(Group.objects.annotate(size=Count("user")).values_list("name", "size")) == [("staff", 5)]
assert User.objects.filter(~Exists(Group.objects.filter(user=OuterRef("pk"))), username__icontains="R2").count() == 10
assert len(list(User.objects.filter(date_joined__year__gt=2000).iterator(chunk_size=7))) == 30
with transaction.atomic():
    User.objects.select_for_update().get(username="user3")
    assert User.objects.filter(groups=staff).update(first_name=F("username")) == 5
for broken in (lambda: User.objects.create(username="user1"),
               lambda: User.groups.through.objects.create(user_id=999, group=staff)):
    try:
        with transaction.atomic():
            broken()
        raise AssertionError("a constraint did not hold")
    except IntegrityError:
        pass
assert users[0].delete()[1] == {"auth.User": 1, "auth.User_groups": 1}
call_command("migrate", "contenttypes", "zero", verbosity=0)
assert "auth_user" not in connection.introspection.table_names()
