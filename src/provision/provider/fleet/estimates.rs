use super::Fleet;
use super::account_orders::AccountOrders;
use crate::order::Order;
use crate::{FleetError, NewDevice};
use async_recursion::async_recursion as boxed;

/// A machine that would be created.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Estimate {
    pub host: String,
    /// The machine's plan, image, location and, if known, price.
    pub text: String,
}

impl Fleet {
    /// Describes machines for these hosts, with their prices.
    ///
    /// # Errors
    /// A provider does not answer or does not offer a machine, or a termination time has passed.
    #[boxed(?Send)]
    pub async fn estimates(&self, hosts: &[&str]) -> Result<Vec<Estimate>, FleetError> {
        let mut estimates = Vec::new();
        for account in &self.accounts {
            // Cache the prices: most machines of an account have the same price, and providers
            // limit the number of requests.
            let mut prices: Vec<(&NewDevice, String)> = Vec::new();
            let is_wanted = |order: &&Order| hosts.contains(&order.host.as_str());
            let orders: Vec<&Order> = account.orders.iter().filter(is_wanted).collect();
            account.check_offered(&orders).await?;
            for order in orders {
                AccountOrders::check_termination_time(order)?;
                let device = &order.device;
                let same = |(other, _): &&(&NewDevice, String)| device.has_same_price(other);
                let known = prices.iter().find(same).map(|(_, price)| price.clone());
                let price = match known {
                    Some(price) => price,
                    None => {
                        let price = account.price(device).await?;
                        prices.push((device, price.clone()));
                        price
                    }
                };
                let (service, NewDevice { plan, image, location, .. }) =
                    (account.kind.service(), device);
                let text = format!("{service}: {plan} with {image} in {location}{price}");
                estimates.push(Estimate { host: order.host.clone(), text });
            }
        }
        Ok(estimates)
    }
}
