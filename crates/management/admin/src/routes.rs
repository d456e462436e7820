//! Routes, each at the path and with the methods that its handler's `#[utoipa::path]` states.
//!
//! Only tests collect the rest of that documentation, since the code that builds it is large. They
//! compare it with `openapi.json`, which the program serves.

use axum::Router;
use axum::routing::{MethodFilter, MethodRouter};
use manage::Manager;
use utoipa::openapi::HttpMethod;
use utoipa_axum::PathItemExt;
#[cfg(test)]
use utoipa_axum::router::OpenApiRouter;

/// Some routes of the API.
#[derive(Default)]
pub(crate) struct Routes {
    pub(crate) router: Router<Manager>,
    #[cfg(test)]
    pub(crate) documented: OpenApiRouter<Manager>,
}

/// The [`Routes`] of these handlers.
macro_rules! routes {
    ($($handler:ident),+ $(,)?) => {{
        let mut routes = $crate::routes::Routes::default();
        $(
            pastey::paste! {
                routes.add::<[<__path_ $handler>]>(|method| axum::routing::on(method, $handler));
            }
            #[cfg(test)]
            {
                routes.documented = routes.documented.routes(utoipa_axum::routes!($handler));
            }
        )+
        routes
    }};
}
pub(crate) use routes;

impl Routes {
    /// These routes and the `others`.
    pub(crate) fn merge(self, others: Routes) -> Routes {
        Routes {
            router: self.router.merge(others.router),
            #[cfg(test)]
            documented: self.documented.merge(others.documented),
        }
    }

    /// Adds the handler that `P` describes.
    pub(crate) fn add<P: utoipa::Path>(&mut self, on: fn(MethodFilter) -> MethodRouter<Manager>) {
        for method in P::methods().iter().map(HttpMethod::to_method_filter) {
            self.router = std::mem::take(&mut self.router).route(&P::path(), on(method));
        }
    }
}
