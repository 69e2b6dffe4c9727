/* catalog_webhook.h - the catalog's setting with the URL that gets alerts. It is empty if there is none.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_MODEL_CATALOG_WEBHOOK_H
#define CAIRN_MODEL_CATALOG_WEBHOOK_H

#define ALERT_WEBHOOK_SETTING "alert-webhook"

#endif
